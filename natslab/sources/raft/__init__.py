"""Event source for RAFT: protocol messages read on the links between servers, and RAFTZ reports."""
