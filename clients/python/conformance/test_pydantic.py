"""Typed steps and payloads with pydantic. The conformance tests run this file with a Python that has it."""

import unittest
from dataclasses import dataclass
from datetime import date, datetime
from functools import partial
from pathlib import Path
from typing import Annotated, Any, Optional, Union
from uuid import uuid4

import pydantic
from fairlead_client import FairleadError, Reject, define_job
from fairlead_client.testing import FakeAgent, message
from pydantic import AliasChoices, AliasPath, BaseModel, Field, RootModel, SecretStr, computed_field, create_model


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


Charge, Refund = (create_model(name, amount=(int, ...)) for name in ("Charge", "Refund"))
Key = create_model("Key", secret=(SecretStr, ...))


@dataclass
class Options:
    cache: Annotated[int, Field(exclude=True)] = 0


class Open(BaseModel, extra="allow"):
    pass


class Login(BaseModel):
    token: Annotated[SecretStr, pydantic.PlainSerializer(SecretStr.get_secret_value, return_type=str)]
    password: SecretStr = Field(SecretStr(""), exclude=True)
    options: Options
    url: pydantic.HttpUrl
    _session: int = 0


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

    def test_a_value_that_would_be_lost_is_refused(self):
        for annotation, value in (
            (SecretStr, SecretStr("abc")),
            (Optional[set[SecretStr]], {SecretStr("abc")}),
            (dict[str, Any], {"a": SecretStr("abc")}),
            (Any, Key(secret="abc")),
            (Union[dict, Key], Key(secret="abc")),
            (Open, Open(secret=SecretStr("abc"))),
            (Union[Charge, Refund], Refund(amount=5)),
            (Annotated[str, pydantic.AfterValidator(lambda text: text + "!")], "abc"),
            (Annotated[list[str], pydantic.AfterValidator(lambda tags: [*tags, "new"])], ["abc"]),
        ):
            model = create_model("Order", part=(annotation, ...))
            with self.subTest(annotation), FakeAgent():
                with self.assertRaisesRegex(FairleadError, "invalid_payload.* part") as raised:
                    define_job("q", "k", input=model).publish(model(part=value))
                with self.assertRaisesRegex(Reject, "step 's'.* part") as rejected:
                    message().step("s", partial(model, part=value), type=model)
                self.assertNotIn("abc", f"{raised.exception} {rejected.exception}")

    def test_a_stamp_and_a_first_conversion_are_accepted(self):
        for annotation, value in (
            (Union[date, str], date(2030, 1, 2)),
            (Union[datetime, str], "2030-01-02T03:04:05"),
            (Annotated[datetime, pydantic.AfterValidator(lambda _: datetime.now())], datetime(2030, 1, 2)),
            (Annotated[str, pydantic.AfterValidator(lambda _: f"run-{uuid4()}")], ""),
            (Annotated[datetime, pydantic.PlainSerializer(lambda _: datetime.now())], datetime(2030, 1, 2)),
            (Annotated[str, pydantic.AfterValidator(str.strip)], " a "),
            (Annotated[list[int], pydantic.AfterValidator(lambda ids: sorted(set(ids)))], [2, 1, 2]),
        ):
            model = create_model("Order", part=(annotation, ...))
            with self.subTest(annotation), FakeAgent() as agent:
                define_job("q", "k", input=model).publish(model.model_construct(part=value))
                self.assertEqual(len(agent.waiting), 1)

    def test_a_model_may_round_reorder_and_respell(self):
        for annotation, value, arrives in (
            (Annotated[float, pydantic.PlainSerializer(lambda price: round(price, 2))], 1.234, 1.23),
            (Annotated[list[str], pydantic.AfterValidator(lambda tags: tags[::-1])], ["a", "b"], ["a", "b"]),
            (Union[str, Path], Path("a.pdf"), "a.pdf"),
        ):
            model = create_model("Order", part=(annotation, ...))
            self.assertEqual(message().step("s", partial(model, part=value), type=model).part, arrives)

    def test_excluded_and_private_fields_may_stay_behind(self):
        login = create_model("Admin", __base__=Login, level=(int, 1))(token="abc", password="xyz", options=Options(1), url="http://localhost")
        login._session = 17
        self.assertEqual(message().step("s", lambda: login, type=Login), Login(token="abc", options=Options(), url="http://localhost"))

    def test_a_changed_model_is_validated_at_the_publish(self):
        with FakeAgent(), self.assertRaisesRegex(FairleadError, "invalid_payload.*0.Both: "):
            define_job("q", "k", input=list[Page]).publish([PAGE.model_copy(update={"both": "many"})])


if __name__ == "__main__":
    unittest.main()
