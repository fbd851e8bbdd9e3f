# shellcheck shell=sh
# machine.sh VERB: a Debian 12 host for x86-64 in QEMU. It can reach no network, and its SSH port is PORT on loopback.
#
#   create        makes a new disk in the folder MACHINE. The first time, it installs Debian into the folder DEBIAN
#   emulate       runs the machine. Killing this process is a power cut: what the machine's kernel has not written is lost
#   await         waits until the machine accepts commands
#   unpack TAR    copies files into root's home
#   run COMMAND   runs a command there, as root

install_debian() {
	rm -rf "$DEBIAN"
	mkdir -p "$DEBIAN"
	# shellcheck disable=SC2016 # this is a format of apt
	mirror=${MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | head -n 1)}
	# The namespace takes debootstrap's mounts with it.
	unshare --mount debootstrap --variant=minbase --include=systemd-sysv,udev,dropbear,linux-image-cloud-amd64 \
		bookworm "$DEBIAN/root" ${mirror:+"$mirror"}
	rm "$DEBIAN"/root/var/cache/apt/archives/*.deb
	printf '%s\n' '[Match]' 'Type=ether' '[Network]' 'DHCP=ipv4' >"$DEBIAN/root/etc/systemd/network/ethernet.network"
	systemctl --root="$DEBIAN/root" enable systemd-networkd
	ssh-keygen -q -t ed25519 -N '' -f "$DEBIAN/key"
	install -D -m 600 "$DEBIAN/key.pub" "$DEBIAN/root/root/.ssh/authorized_keys"
	touch "$DEBIAN/complete"
}

remote() {
	ssh -F none -i "$DEBIAN/key" -p "$PORT" -o BatchMode=yes -o ConnectTimeout=20 -o LogLevel=error \
		-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null root@127.0.0.1 "$@"
}

case $1 in
create)
	for tool in debootstrap qemu-system-x86_64 ssh mkfs.ext4; do
		command -v $tool >/dev/null || {
			echo "$tool is missing: install debootstrap, qemu-system-x86, openssh-client and e2fsprogs" >&2
			exit 1
		}
	done
	[ -e "$DEBIAN/complete" ] || install_debian
	mkfs.ext4 -q -d "$DEBIAN/root" "$MACHINE/disk" 10G
	;;
emulate)
	accelerator=tcg
	[ ! -w /dev/kvm ] || accelerator=kvm
	exec qemu-system-x86_64 -accel "${ACCELERATOR:-$accelerator}" -cpu max -smp 2 -m 2G -nodefaults -display none -serial "file:$MACHINE/console" \
		-kernel "$DEBIAN/root/vmlinuz" -initrd "$DEBIAN/root/initrd.img" -append 'root=/dev/vda rw console=ttyS0 quiet mitigations=off' \
		-drive "file=$MACHINE/disk,format=raw,if=virtio" -device virtio-rng-pci \
		-nic "user,model=virtio-net-pci,restrict=on,hostfwd=tcp:127.0.0.1:$PORT-:22"
	;;
await)
	deadline=$(($(date +%s) + 600))
	until remote true </dev/null 2>/dev/null; do
		[ "$(date +%s)" -lt "$deadline" ] || {
			cat "$MACHINE/console"
			exit 1
		}
		sleep 2
	done
	;;
unpack) remote tar -x <"$2" ;;
run) remote "$2" </dev/null ;;
esac
