"""redis-om: models as hashes and as JSON, found by their fields."""

# The classes of the package are unknown where it is not installed.
# mypy: disable-error-code="misc, call-arg, operator, attr-defined"

import os

os.environ["REDIS_OM_URL"] = os.environ["URL"]

from redis_om import EmbeddedJsonModel, Field, HashModel, JsonModel, Migrator

PEOPLE = [("Andrew", "Brookins", 38), ("Kim", "Brookins", 34), ("Ada", "Lovelace", 36)]


class Customer(HashModel, index=True):
    first_name: str = Field(index=True)
    last_name: str = Field(index=True)
    email: str = Field(index=True)
    age: int = Field(index=True, sortable=True)
    about: str = Field(index=True, full_text_search=True, default="")


class Address(EmbeddedJsonModel, index=True):
    city: str = Field(index=True)


class Person(JsonModel, index=True):
    name: str = Field(index=True)
    age: int = Field(index=True, sortable=True)
    about: str = Field(index=True, full_text_search=True, default="")
    tags: list[str] = Field(index=True, default=[])
    address: Address


def hashes() -> None:
    for first, last, age in PEOPLE:
        email = f"{first.lower()}@example.com"
        about = f"{first} loves running in the rain"
        Customer(first_name=first, last_name=last, email=email, age=age, about=about).save()
    assert Customer.find(Customer.last_name == "Brookins").count() == 2
    assert [each.first_name for each in Customer.find(Customer.last_name != "Brookins").all()] == ["Ada"]
    assert [each.first_name for each in Customer.find(Customer.age > 35).sort_by("age").all()] == ["Ada", "Andrew"]
    brookins = (Customer.last_name == "Brookins") & ~(Customer.first_name == "Kim")
    assert Customer.find(brookins).first().first_name == "Andrew"
    assert Customer.find((Customer.last_name == "Lovelace") | (Customer.first_name == "Kim")).count() == 2
    assert Customer.find(Customer.about % "run").count() == 3
    assert Customer.find(Customer.email == "ada@example.com").first().age == 36


def documents() -> None:
    for number, (first, last, age) in enumerate(PEOPLE):
        address = Address(city="Berlin" if number else "New York")
        about = f"{last} writes programs"
        Person(name=f"{first} {last}", age=age, about=about, tags=["x", first.lower()], address=address).save()
    assert Person.find(Person.address.city == "Berlin").count() == 2
    assert Person.find(Person.tags << ["kim"]).first().name == "Kim Brookins"
    assert Person.find(Person.about % "program*").count() == 3
    assert [each.age for each in Person.find(Person.age >= 34).sort_by("-age").all()] == [38, 36, 34]
    ada = Person.find(Person.name == "Ada Lovelace").first()
    ada.age = 37
    ada.save()
    assert Person.find(Person.age == 37).count() == 1
    Person.delete(ada.pk)
    assert Person.find().count() == 2


if __name__ == "__main__":
    Migrator().run()
    hashes()
    documents()
    print("all well")
