"""A lab with two tenants: ann in SHOP, bob in BILLING."""

from natslab import Lab
from natslab.runtime.session import current_lab
from tests.kit.streams import go


def tenants(up: str) -> Lab:
    go(f"%natslab {up}")
    for account, user in (("SHOP", "ann"), ("BILLING", "bob")):
        go(f"%natslab account add {account}")
        go(f"%natslab user add {user} --account {account}")
    return current_lab()


def share() -> None:
    go("%natslab account export SHOP 'orders.>' --to BILLING")
    go("%natslab account import BILLING 'orders.*' --from SHOP --prefix shop")
    go("%natslab account export BILLING 'tax.*' --service")
    go("%natslab account import SHOP tax.de --from BILLING --local vat")
