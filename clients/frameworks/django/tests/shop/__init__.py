"""The Django app of these tests."""


def tenant_of(name, args, kwargs):
    return kwargs.get("account")
