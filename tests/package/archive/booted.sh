#!/usr/bin/env bash
# In a machine that systemd has booted, with the archive in /new.
. /checks.sh
trap '[ $? -eq 0 ] || journalctl -n 60' EXIT
program() { readlink "/proc/$(systemctl show --value -p MainPID holdfast)/exe"; }

echo '--- holdfast setup starts the unit, which reloads, and the backup unit reaches it'
cd /new || exit
bash -exc "$(archive_steps /installing.md)"
fails says . systemd-analyze verify --man=no holdfast.service holdfast@1.service holdfast-backup.timer
page=$(grep -o '/usr/.*\.md' /usr/local/lib/systemd/system/holdfast.service)
[ -f "$page" ]
holdfast setup create /root/cluster localhost
ask setup install /root/cluster/localhost.bundle
ask status --wait 5m
ask set k kept
systemctl is-enabled holdfast
systemctl reload holdfast
systemctl start holdfast-backup
ask backup verify /var/lib/holdfast-backup/*

echo '--- An upgrade leaves the node running until it is restarted'
old=$(readlink /opt/holdfast/current)
sed -i 's/^copy=.*/&.next/' holdfast-*/install
sh holdfast-*/install
[ "$(program)" = "$old/bin/holdfastd" ]
ask setup restart
[ "$(program)" = "$old.next/bin/holdfastd" ]
[ "$(ask get k)" = kept ]
echo 'all is well'
