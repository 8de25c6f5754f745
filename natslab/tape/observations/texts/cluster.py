"""The sentences and causes for servers, links and clients."""

from natslab.tape.observations.texts.kinds import CHANGE, DAMAGE, FAULT, NOTABLE, ROUTINE, SURPRISE, Kind

KINDS = {
    # servers and links
    "server started": Kind(NOTABLE, "{Servers} started[ in cluster {detail}]."),
    "server removed": Kind(CHANGE, "{Servers} {was} removed."),
    "linked": Kind(ROUTINE, "The {detail} {links} connected."),
    "meta leader": Kind(NOTABLE, "{Who} {was} elected leader of JetStream’s meta group."),
    "command": Kind(NOTABLE, "You ran “{detail}”."),
    "configured": Kind(NOTABLE, "You ran “{detail}”."),
    "direct traffic": Kind(ROUTINE, "You ran “{detail}”."),
    "command failed": Kind(NOTABLE, "“{detail}” failed."),
    "marked": Kind(NOTABLE, "You marked a fault: “{detail}”."),
    "server down": Kind(FAULT, "{Servers} {was} {detail}."),
    "server frozen": Kind(FAULT, "{Servers} {was} frozen."),
    "lame duck": Kind(FAULT, "{Servers} entered lame duck mode."),
    "server back": Kind(NOTABLE, "{Servers} {detail}."),
    "link fault": Kind(FAULT, "The {links} {was} {detail}."),
    "link healed": Kind(NOTABLE, "The {links} {was} healed."),
    "new leader": Kind(NOTABLE, "{Who} became the leader of {stream}."),
    "quorum lost": Kind(FAULT, "{Asset} lost its quorum[ on {who}]."),
    # clients
    "connected": Kind(ROUTINE, "{Who} [{detail} ]connected[ to {others}]."),
    "connect failed": Kind(NOTABLE, "An attempt by {who} to connect failed[ {times}]."),
    "left": Kind(ROUTINE, "{Who} disconnected."),
    "visited": Kind(ROUTINE, "{Who} had connected directly to {others}, and {detail}."),
    "expelled": Kind(FAULT, "The connection of {who} was closed by an error."),
    "stayed away": Kind(NOTABLE, "{Who} closed without having reconnected."),
    "sigterm": Kind(NOTABLE, "{Who} {was} sent SIGTERM."),
    "reconnected": Kind(NOTABLE, "{Who} reconnected[ to {others}]."),
    "killed": Kind(FAULT, "{Who} {was} killed[ while holding {messages}][ for {scope}]."),
    "frozen": Kind(FAULT, "{Who} {was} frozen[ while holding {messages}][ for {scope}]."),
    "exited": Kind(FAULT, "{Who} exited[ with {detail}][ while holding {messages}][ for {scope}]."),
    "disconnected": Kind(
        NOTABLE, "{Who} lost the connection[ to {detail}][ while holding {messages}][ for {scope}]."
    ),
    "closed": Kind(FAULT, "{Who} disconnected while holding {messages}[ for {scope}]."),
    "back": Kind(NOTABLE, "{Who} {detail}."),
    "fault": Kind(FAULT, "A fault struck {who}: {detail}."),
    "verdict": Kind(NOTABLE, "{detail}."),
    "denied": Kind(SURPRISE, "{Who} {was} not permitted to {detail} to {subjects}."),
    "dropped": Kind(DAMAGE, "{Who} dropped {amount}."),
    # logins and accounts
    "logged in": Kind(ROUTINE, "{Who} logged in {detail}."),
    "login refused": Kind(NOTABLE, "The server refused {who}: “{detail}”."),
    "pushed": Kind(NOTABLE, "You asked for the JWT of account {who} to be pushed to the server."),
    "unpushed": Kind(NOTABLE, "Account {who} had been changed, but not pushed."),
    "trusted": Kind(ROUTINE, "{Servers} trusted the operator {detail}."),
    "revoked": Kind(CHANGE, "Account {who} had revoked {detail}."),
    "token revoked": Kind(NOTABLE, "The auth callout service revoked a token[ {times}]."),
    "shared": Kind(NOTABLE, "Account {who} {detail}."),
}

CAUSES = {
    "silent": "Connections stay open, but get no response.",
    "unacked": "Without an ack, the server waits out the ack wait[ of {evidence}].",
    "crashed": "The last error in its output was {evidence}.",
    "stale": "Its pings got no reply (“stale connection”)[ while {evidence}].",
    "gave up": "It had used up max_reconnect_attempts for every server.",
    "handshake": "A certificate is checked only in the TLS handshake, so open connections are not affected.",
    "callout": "The server had asked the auth callout service, which granted that.",
    "chain of trust": "The operator signs accounts, and each account signs its users.",
    "revocation": "A revocation is part of the account’s JWT.",
    "checked at login": "The server asks that service only at login, so open connections stay.",
    "old jwt": "The server keeps using the previous JWT until the next push.",
    "outage": "At that time, {evidence}.",
}
