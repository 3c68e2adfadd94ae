# Settings of one member of Quorate. `quorate help flags` lists all of them.
# As it is, this file describes a cluster of one member, which only this machine can reach.
#
# For a cluster of several machines, edit the file BEFORE the first start. A member stores its cluster in its data
# directory, and ignores the settings that begin with "initial-" from then on.

# The name differs for each member.
name: quorate1
data-dir: /var/lib/quorate

# Drops the oldest revisions before they fill the disk quota or the memory. One member with this setting compacts the history of
# the whole cluster, so a member that joins a cluster must have the same value as the others.
auto-compaction-before-quota: true

# Clients. For other machines, add an address such as http://10.0.0.1:2379, and advertise that one.
listen-client-urls: http://127.0.0.1:2379
advertise-client-urls: http://127.0.0.1:2379

# Other members. Keep this port in a private network, or use TLS.
listen-peer-urls: http://127.0.0.1:2380
initial-advertise-peer-urls: http://127.0.0.1:2380

# For several machines, replace the last two settings by these, which are the same on all members:
# join: http://10.0.0.1:2380,http://10.0.0.2:2380,http://10.0.0.3:2380
# join-token-file: /etc/quorate.token
initial-cluster: quorate1=http://127.0.0.1:2380
initial-cluster-token: my-cluster
