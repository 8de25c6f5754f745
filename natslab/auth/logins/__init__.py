"""Authentication, explained: a server says only "Authorization Violation", so its checks are repeated."""
