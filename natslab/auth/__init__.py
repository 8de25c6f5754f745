"""Decentralised authentication: keys, signed claims (JWT), and the folders in which `nsc` keeps them."""
