# Settings of one member of Quorate. `quorate --help` lists all of them.
# As it is, this file describes a cluster of one member, which only this machine can reach.
#
# For a cluster of several machines, edit the file BEFORE the first start. A member stores its cluster in its data
# directory, and ignores the settings that begin with "initial-" from then on.

# The name differs for each member.
name: quorate1
data-dir: /var/lib/quorate

# Clients. For other machines, add an address such as http://10.0.0.1:2379, and advertise that one.
listen-client-urls: http://127.0.0.1:2379
advertise-client-urls: http://127.0.0.1:2379

# Other members. Keep this port in a private network, or use TLS.
listen-peer-urls: http://127.0.0.1:2380
initial-advertise-peer-urls: http://127.0.0.1:2380

# The same on all members, for example:
# quorate1=http://10.0.0.1:2380,quorate2=http://10.0.0.2:2380,quorate3=http://10.0.0.3:2380
initial-cluster: quorate1=http://127.0.0.1:2380
initial-cluster-token: my-cluster
