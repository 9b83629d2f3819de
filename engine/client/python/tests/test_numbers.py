"""Tests what Python takes for a number, but JSON does not (R5101, R5103)."""

import math
import unittest
from typing import Any

from sluice_client import Field, SluiceError
from sluice_client._form import form_data, misfit
from sluice_client._usage import USAGE, uncounted, usage_data

NO_NUMBERS: list[Any] = [True, False, math.nan, math.inf, 10**400, "1"]


class Numbers(unittest.TestCase):
    def test_a_field_takes_only_numbers(self) -> None:
        fields = [Field("n", "number", default=0, min=0, max=1.5)]
        self.assertEqual(form_data(fields)["context"], {"defaults": {"n": 0}})
        self.assertEqual(misfit(fields, {"n": 1}), "")
        for value in NO_NUMBERS:
            self.assertIn("n must be a number", misfit(fields, {"n": value}))
            for name in "default", "min", "max":
                with self.assertRaisesRegex(SluiceError, f"the {name} of n"):
                    form_data([Field("n", "number", **{name: value})])

    def test_a_number_is_no_boolean(self) -> None:
        fields = [Field("b", "boolean", default=False)]
        self.assertEqual(form_data(fields)["context"], {"defaults": {"b": False}})
        self.assertEqual(misfit(fields, {"b": False}), "")
        self.assertEqual(misfit(fields, {"b": 0}), "b must be true or false")

    def test_usage_takes_only_numbers(self) -> None:
        self.assertEqual(uncounted(USAGE, usage_data("m", 0, 1, 0, "USD", {})), "")
        for value in NO_NUMBERS:
            with self.assertRaisesRegex(SluiceError, "tokens must be"):
                usage_data("m", value, 1, None, None, {})
            with self.assertRaisesRegex(SluiceError, "cost must be"):
                usage_data("m", 1, 1, value, "USD", {})
            self.assertTrue(uncounted(USAGE, {"gen_ai.usage.input_tokens": value}))
