# systemd.sh FILES COMMAND OUT: boots systemd on a copy of this machine's files, which is gone afterwards, and has it run COMMAND in a copy of
# the folder FILES. Nothing of the machine's own services is started or can be reached, and its kernel's settings cannot be written. What is
# said goes into the folder OUT.
copy=/mnt
mount -t tmpfs tmpfs "$copy"
mkdir "$copy/upper" "$copy/work" "$copy/root"
mount -t overlay overlay -o "lowerdir=/,upperdir=$copy/upper,workdir=$copy/work" "$copy/root"
cd "$copy/root"
mount -t proc proc proc
mount --bind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
mount --rbind /sys sys
mount -o remount,bind,ro sys
mount -t tmpfs tmpfs run
mount -t tmpfs tmpfs dev
mkdir run/lock dev/pts dev/shm old
for device in null zero full random urandom tty; do touch "dev/$device"; mount --bind "/dev/$device" "dev/$device"; done
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
ln -s pts/ptmx dev/ptmx

rm -rf usr/lib/systemd/system/*.target.wants etc/systemd/system/*.target.wants
mkdir -p var/check
cp "$1"/* var/check
echo "systemctl start systemd-journald.socket systemd-journald; $2; echo 'as it should be' >out/result" >var/check/check.sh
mkdir var/check/out
mount --bind "$3" var/check/out
cat >etc/systemd/system/check.service <<'END'
[Service]
Type=oneshot
WorkingDirectory=/var/check
ExecStart=/bin/sh -eux /var/check/check.sh
StandardOutput=file:/var/check/out/said
StandardError=inherit
TimeoutStartSec=300
ExecStopPost=/bin/systemctl exit 0
END
pivot_root . old
umount -l old
mount --make-rshared / # as on a host: systemd mounts a unit's credentials from another namespace
exec unshare --net env -i container=lxc PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd --system --unit=check.service --log-target=journal --show-status=0
