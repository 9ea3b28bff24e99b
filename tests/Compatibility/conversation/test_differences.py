"""Shows that the masks can't hide a break."""

import unittest
from email.message import Message

from stored import differences

from .answers import of_response
from .steps import request


def differs(path: str, *bodies: str) -> bool:
    return any(differences("", *(of_response(request(f"GET {path}"), 200, Message(), body) for body in bodies)))


class DifferenceTests(unittest.TestCase):
    def test_new_member_and_other_revision_are_no_difference(self) -> None:
        self.assertFalse(differs("/v1/kv", '{"revision":1}', '{"revision":2,"new":1}'))

    def test_masked_member_must_stay_with_its_type(self) -> None:
        for body in ("{}", '{"revision":"1"}', '{"revision":null}'):
            self.assertTrue(differs("/v1/kv", '{"revision":1}', body))

    def test_row_must_keep_its_columns_and_digits(self) -> None:
        for row in ('{"title":1.10,"new":1}', '{"title":1.1}', '{"title":"1.10"}'):
            self.assertTrue(differs("/v1/tables/t/rows/a", '{"title":1.10}', row))
            self.assertTrue(differs("/v1/tables/t/rows", '{"value":{"title":1.10}}', f'{{"value":{row}}}'))
