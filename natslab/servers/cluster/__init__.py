"""Manage a lab's servers as a group: membership, accounts, reachability and leaders."""
