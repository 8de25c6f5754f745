"""The user's own programs in a lab: their processes, and the client proxy through which they connect.

In the kernel, `manager.Programs` owns the `copy.Copy` objects (one process each) and the `proxy.ClientProxy`.
The proxy is a separate process (`child`), so that a busy cell delays neither messages nor faults. There each
copy has an `endpoint`, and each connection a `relay`, which passes `frames` on, has them reported by an
`observer`, and asks the `injector` whether a fault is due. In a lab with TLS, `tls` encrypts the relay's
connection to the server. A workload's relay is `shielded` from faults. Back in the kernel, `labels` replaces
a snippet's numbered labels by the names that the user gave it. `hooks` installs `confinement`, which keeps a
program under test away from the user's own NATS.
"""
