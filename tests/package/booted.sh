#!/usr/bin/env bash
# In a machine that systemd has booted, with the libraries but without the package.
. /checks.sh
trap '[ $? -eq 0 ] || journalctl -n 60' EXIT
is() { [ "$(systemctl show --value -p "$2" "$1")" = "$3" ]; }

echo '--- An installation by hand moves to the package, as the manual says'
dpkg-deb -x /old/holdfast_*.deb /old/files
install /old/files/usr/bin/* /usr/local/bin/
install -D -m 644 /old/files/etc/holdfast/holdfast.conf /etc/holdfast/holdfast.conf
echo 'segment_bytes = 1m' >>/etc/holdfast/holdfast.conf
printf '%s\n' '[Service]' 'DynamicUser=yes' 'StateDirectory=holdfast' 'StateDirectoryMode=0700' \
    'ExecStart=/usr/local/bin/holdfastd --config /etc/holdfast/holdfast.conf --data-dir ${STATE_DIRECTORY}' \
    '[Install]' 'WantedBy=multi-user.target' >/etc/systemd/system/holdfast.service
systemctl enable --now holdfast
eventually ask set k kept
steps=$(sed -n '/^## Switch from a manual installation/,/^## /p' /installing.md | sed -n '/^```sh/,/^```$/{/^```/!p}')
[ -n "$steps" ]
(cd /new && bash -exc "$steps")
hash -r
[ "$(ask get k)" = kept ]
[ "$(stat -c '%F %U' /var/lib/holdfast)" = 'directory holdfast' ]
is holdfast DynamicUser no
grep '^segment_bytes = 1m' /etc/holdfast/holdfast.conf
dpkg --purge holdfast
is holdfast ActiveState inactive
fails says . find /etc -name '*holdfast*'
rm -r /var/lib/holdfast

echo '--- A new installation waits to be started, and listens on loopback'
dpkg -i /new/holdfast_*.deb
is holdfast ActiveState inactive
systemctl start holdfast
[ "$(ss -Hltn | awk '{ print $4 }' | sort | xargs)" = '127.0.0.1:7401 127.0.0.1:7501' ]
systemd-analyze security --threshold=15 holdfast | grep -v '^[+✓]'
fails says . systemd-analyze verify --man=no holdfast.service holdfast@1.service holdfast-backup.timer
systemctl stop holdfast
is holdfast Result success

echo '--- The unit restarts a node however often it fails'
rm -r /var/lib/holdfast
mkdir /etc/systemd/system/holdfast.service.d
printf '%s\n' '[Service]' 'RestartSec=0' 'ExecStart=' 'ExecStart=/bin/sh -c "exit 4"' >/etc/systemd/system/holdfast.service.d/fail.conf
systemctl daemon-reload
systemctl start --no-block holdfast
restarted() { [ "$(systemctl show --value -p NRestarts holdfast)" -gt 12 ]; }
eventually restarted
systemctl stop holdfast
rm -rf /etc/systemd/system/holdfast.service.d /var/lib/holdfast
systemctl daemon-reload

echo '--- holdfast setup starts a secured node that the CLI and the backup unit can reach'
cp -a /etc/holdfast /root/settings
holdfast setup create /root/cluster localhost
ask setup install /root/cluster/localhost.bundle
ask status --wait 5m
ask set k secured
systemctl is-enabled holdfast
systemctl reload holdfast
systemctl start holdfast-backup
ask backup verify /var/lib/holdfast-backup/*
ask setup restart
[ "$(ask get k)" = secured ]
says 'TLS' env HOLDFAST_PROFILE=none holdfast --timeout 2m get k
systemctl disable --now holdfast
rm -r /etc/holdfast /var/lib/holdfast /var/lib/holdfast-backup/*
mv /root/settings /etc/holdfast

echo '--- Three nodes with credentials: ready when they serve'
for n in 1 2 3; do settings $n >/etc/holdfast/holdfast-$n.conf; done
printf '%s\n' 'log_json = yes' 'log_file = /var/log/holdfast-2/log' 'metrics_listen = localhost:7602' >>/etc/holdfast/holdfast-2.conf
export HOLDFAST_PASSWORD=sesame
echo HOLDFAST_PASSWORD=sesame >/etc/holdfast/backup.env
mkdir /etc/systemd/system/holdfast@.service.d
printf '%s\n' '[Service]' SetCredential={requirepass:sesame,"peer_secret:$(systemd-id128 new)$(systemd-id128 new)"} >/etc/systemd/system/holdfast@.service.d/secrets.conf
systemctl daemon-reload
systemctl start --no-block holdfast@1
eventually says 'no leader' systemctl show -p StatusText holdfast@1
is holdfast@1 ActiveState activating
systemctl start holdfast@{1,2,3}
ask set k v
eventually ask check
grep -m 1 '"level":"info"' /var/log/holdfast-2/log
systemctl start holdfast-backup
ask backup verify /var/lib/holdfast-backup/*

echo '--- Reload'
printf '%s\n' 'max_clients = 77' 'cache_bytes = 8m' >>/etc/holdfast/holdfast-1.conf
systemctl reload holdfast@1
eventually says ' audit .*changed max_clients' journalctl -u holdfast@1 -p notice..notice
says 'a restart is required to change cache_bytes' journalctl -u holdfast@1 -p warning..warning
says 'NOAUTH|password' env -u HOLDFAST_PASSWORD holdfast --timeout 2m --nodes 127.0.0.1:7401 get k
echo nonsense >>/etc/holdfast/holdfast-1.conf
fails systemctl reload holdfast@1
is holdfast@1 ActiveState active

echo '--- The watchdog ends a node that hangs, and no other'
systemctl kill -s STOP holdfast@3
eventually is holdfast@3 NRestarts 1
says 'Watchdog timeout' journalctl -u holdfast@3
eventually is holdfast@3 ActiveState active
is holdfast@1 NRestarts 0

echo '--- A node heals within its process; one that is drained stays down'
ask set canary as-written
eventually ask check
systemctl stop holdfast@3
LC_ALL=C sed -i s/as-written/as-damaged/g /var/lib/holdfast-3/state.db
systemctl start holdfast@3
ask check || true # Finds it.
eventually says 'restarting to resync' journalctl -u holdfast@3
eventually ask check
is holdfast@3 NRestarts 0
ask drain --force 3
eventually is holdfast@3 ActiveState inactive

echo '--- An upgrade leaves nodes running, a removal stops them'
pid=$(systemctl show --value -p MainPID holdfast@2)
dpkg -i /new/holdfast_*.deb
is holdfast@2 MainPID "$pid"
dpkg --remove holdfast
fails pgrep holdfastd
echo 'all is well'
