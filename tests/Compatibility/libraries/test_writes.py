import unittest

from .writes import differences, parse


def compared(before: str, now: str) -> list[str]:
    return list(differences({"put": parse(f'{{"stored":{before}}}')}, {"put": parse(f'{{"stored":{now}}}')}))


class WriteTests(unittest.TestCase):
    def test_new_field_is_a_difference(self) -> None:
        self.assertEqual(
            compared('{"a":[{}]}', '{"a":[{"b":null}]}'), ["put | stored.a[0].b is null instead of absent"]
        )

    def test_missing_field_is_a_difference(self) -> None:
        self.assertEqual(compared('{"a":{"b":0}}', "{}"), ['put | stored.a is absent instead of {"b":0}'])

    def test_digits_and_types_count(self) -> None:
        for before, now in (("2.0", "2"), ("2", '"2"'), ("0", "false"), ("[1]", "[1,2]")):
            self.assertEqual(compared(before, now), [f"put | stored is {now} instead of {before}"])

    def test_order_of_fields_does_not_count(self) -> None:
        self.assertEqual(compared('{"a":1,"b":2}', '{"b":2,"a":1}'), [])

    def test_random_ids_count_only_by_their_equality(self) -> None:
        one, other = (f'"{digit * 8}-0000-4000-8000-000000000000"' for digit in "12")
        self.assertEqual(compared(f"[{one},{one}]", f"[{other},{other}]"), [])
        self.assertEqual(len(compared(f"[{one},{one}]", f"[{one},{other}]")), 1)
