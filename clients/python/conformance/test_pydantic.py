"""Typed steps and payloads with pydantic. The conformance tests run this file with a Python that has it."""

import unittest
from dataclasses import dataclass
from datetime import date

import pydantic
from fairlead_client import FairleadError, define_job
from fairlead_client.testing import FakeAgent, message
from pydantic import AliasChoices, AliasPath, BaseModel, Field, RootModel, computed_field


class Page(BaseModel, extra="forbid", strict=True):
    both: int = Field(0, alias="Both")
    read: int = Field(0, validation_alias="Read")
    written: int = Field(0, serialization_alias="Written")
    choice: int = Field(0, validation_alias=AliasChoices("a", "b"), serialization_alias="c")
    deep: int = Field(0, validation_alias=AliasPath("usage", 1, "tokens"))
    day: date = date(2030, 1, 2)


class Book(BaseModel, extra="forbid"):
    pages: dict[int, list[Page]] = Field({}, alias="Pages")

    @computed_field
    def size(self) -> int:
        return len(self.pages)


@dataclass
class Shelf:
    book: Book


@pydantic.dataclasses.dataclass
class Note:
    line_count: int = Field(0, alias="lineCount")


PAGE = Page(Both=1, Read=2, written=3, b=4, usage=[None, {"tokens": 5}])


class TestPydantic(unittest.TestCase):
    def test_aliases_survive_a_typed_step(self):
        for value in (PAGE, Shelf(Book(Pages={1: [PAGE]})), RootModel[list[Page]]([PAGE]), Note(lineCount=7)):
            steps = {}
            self.assertEqual(message(steps=steps).step("s", lambda value=value: value, type=type(value)), value)
            self.assertEqual(message(steps=steps).step("s", self.fail, type=type(value)), value)

    def test_a_step_without_a_type_keeps_its_form_and_can_gain_a_type(self):
        steps = {}
        stored = message(steps=steps).step("s", lambda: PAGE)
        self.assertEqual(stored, {"both": 1, "read": 2, "written": 3, "choice": 4, "deep": 5, "day": "2030-01-02"})
        self.assertEqual(message(steps=steps).step("s", self.fail, type=Page), PAGE)

    def test_a_model_reads_its_own_payload(self):
        self.assertEqual(Page.model_validate_json(message(PAGE).data), PAGE)

    def test_a_changed_model_is_validated_at_the_publish(self):
        with FakeAgent(), self.assertRaisesRegex(FairleadError, "invalid_payload.*0.Both: "):
            define_job("q", "k", input=list[Page]).publish([PAGE.model_copy(update={"both": "many"})])


if __name__ == "__main__":
    unittest.main()
