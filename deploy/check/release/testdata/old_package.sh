# shellcheck shell=sh
# old_package.sh deb|rpm ARCHIVE TARGET: packs the binary in ARCHIVE as 0.8.0 did. files.tar holds that version's deploy/systemd.
tar -xf files.tar
tar -xzf "$2" fairlead
install -D fairlead root/usr/bin/fairlead
install -D -m 644 fairlead.service root/usr/lib/systemd/system/fairlead.service
install -D -m 644 fairlead.sysusers root/usr/lib/sysusers.d/fairlead.conf
install -D -m 644 fairlead.yaml root/etc/fairlead/fairlead.yaml

case $1 in
deb)
	install -D installed.sh root/DEBIAN/postinst
	install removing.sh root/DEBIAN/prerm
	install removed.sh root/DEBIAN/postrm
	echo /etc/fairlead/fairlead.yaml >root/DEBIAN/conffiles
	printf '%s\n' 'Package: fairlead' 'Version: 0.8.0-0' "Architecture: $(dpkg --print-architecture)" 'Maintainer: test' 'Description: test' >root/DEBIAN/control
	dpkg-deb -Znone --build root "$3"
	;;
rpm)
	cat >old.spec <<-END
		Name: fairlead
		Version: 0.8.0
		Release: 0
		Summary: test
		License: Apache-2.0
		AutoReqProv: no
		%description
		%post -f $PWD/installed.sh
		%preun -f $PWD/removing.sh
		%postun -f $PWD/removed.sh
		%files
		/usr/bin/fairlead
		/usr/lib/systemd/system/fairlead.service
		/usr/lib/sysusers.d/fairlead.conf
		%config(noreplace) /etc/fairlead/fairlead.yaml
	END
	rpmbuild -bb --buildroot "$PWD/root" --define "_topdir $PWD" --define "_dbpath $PWD/db" --define '_binary_payload w0.ufdio' --define '_build_id_links none' old.spec
	cp RPMS/*/*.rpm "$3"
	;;
esac
