"""Tools for testing with natslab. Every pytest run loads `plugin`, so this file must import nothing."""
