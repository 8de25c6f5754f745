"""An nsc store in a temporary folder: the operator ACME, its account TEAM, and the user joe."""

from pathlib import Path

from natslab.auth import claims, keys, store, writing
from natslab.auth.store import Operator
from tests.kit.streams import go


def create_store(folder, monkeypatch):
    """Create the store in `folder`, which also becomes the working directory."""
    for variable in ("XDG_CONFIG_HOME", "XDG_DATA_HOME"):
        monkeypatch.setenv(variable, str(folder))
    monkeypatch.chdir(folder)
    go("auth operator add ACME")
    go("auth account add TEAM")
    go("auth user add joe TEAM")


def save_seed(seed):
    """Write a seed to the keystore, and return its public key."""
    writing.write_files(store._seed_files([seed], None))
    return keys.public_key(seed)


def holder(name):
    operator = Operator.all()[0]
    return (
        operator if name == "ACME" else holder("TEAM").user(name) if name == "joe" else operator.account(name)
    )


def resign(name, signer="", **nats_claims):
    """Change and sign claims without any check, as another tool might."""
    target = holder(name)
    target.nats.update(nats_claims)
    target.path.write_text(claims.sign(target.claims, store.load_seed(signer or target.issuer())))


def seed_file(public):
    return next(store.default_home().rglob(f"{public}.nk"))


def files():
    return {path: path.read_bytes() for path in Path().rglob("*") if path.is_file()}
