"""The accounts view: which messages cross between accounts, and which stay in their own.

For lessons:

    state.crossed("BILLING", "shop.orders.>")   traced messages through that import, by its local subject
    state.stayed("SHOP", "payments.new")        traced messages that never left their account
"""

from natslab.views._faults import keeps_headline
from natslab.views.accounts.fold import fold
from natslab.views.accounts.picture import FLUID, SOURCES, TITLE, draw
from natslab.views.accounts.state import State, start
from natslab.views.accounts.summary import DESCRIBES_STATE, concerns, describe, table

__all__ = [
    "DESCRIBES_STATE",
    "FLUID",
    "SOURCES",
    "TITLE",
    "State",
    "concerns",
    "describe",
    "draw",
    "fold",
    "keeps_headline",
    "start",
    "table",
]
