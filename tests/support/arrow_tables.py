"""Generates tables with columns of all Arrow types. pyarrow must be importable."""

import datetime
import decimal
import math

import numpy
import pyarrow as pa

MOMENTS = [
    datetime.datetime(1969, 12, 31, 23, 59, 59),
    datetime.datetime(2024, 2, 29, 12),
    datetime.datetime(2024, 10, 27, 0, 30),
    datetime.datetime(2024, 10, 27, 1, 15),
]
TEXTS = ["", "a", "B", "10", "9", "null", '{"a": 1}', "caf\u00e9\n\0\U0001f408"]
DECIMALS = list(map(decimal.Decimal, ["-10.50", "9.00", "10.25", "0.00"]))
FLOATS = [0.1, -0.0, 2.0, -1.5, 60000.0, math.inf, math.nan]

# Each of these types has an order.
SCALARS = {
    pa.bool_(): [True, False],
    **{
        pa.type_for_alias(f"int{bits}"): [0, 9, 10, -(2 ** (bits - 1)), 2 ** (bits - 1) - 1]
        for bits in (8, 16, 32, 64)
    },
    **{pa.type_for_alias(f"uint{bits}"): [0, 9, 10, 2**bits - 1] for bits in (8, 16, 32, 64)},
    pa.float32(): FLOATS,
    pa.float64(): FLOATS,
    pa.string(): TEXTS,
    pa.large_string(): TEXTS,
    pa.binary(): [b"", b"\0\xff", b"a"],
    pa.large_binary(): [b"", b"\xfe", b"a"],
    pa.binary(2): [b"\0\xff", b"ab"],
    pa.decimal128(9, 2): DECIMALS,
    pa.decimal256(50, 2): DECIMALS,
    pa.date32(): [moment.date() for moment in MOMENTS],
    pa.time32("ms"): [moment.time() for moment in MOMENTS],
    pa.time64("us"): [moment.time() for moment in MOMENTS],
    pa.time64("ns"): [1, 999, 10**12 + 1],
    pa.timestamp("ms"): MOMENTS,
    pa.timestamp("us", "Europe/Paris"): MOMENTS,
    pa.timestamp("ns"): [1, -1, 1700000000 * 10**9 + 1],
    pa.duration("s"): [-5, 9, 10],
    pa.duration("ns"): [1, 10**9 + 1],
}
UNORDERED = {pa.null(): [None], pa.float16(): list(map(numpy.float16, FLOATS))}
# Parquet changes these types, or lacks them.
ONLY_IN_MEMORY = {
    pa.date64(): SCALARS[pa.date32()],
    pa.time32("s"): SCALARS[pa.time32("ms")],
    pa.timestamp("s", "UTC"): MOMENTS,
    pa.decimal32(9, 2): DECIMALS,
    pa.decimal64(12, 2): DECIMALS,
    pa.string_view(): TEXTS,
    pa.binary_view(): [b"", b"\xff" * 20],
    pa.month_day_nano_interval(): [(1, 2, 3), (0, 0, -1)],
}


def _kind(chance, scalars, depth):
    """Returns a type and a function that generates its values."""
    choice = chance.randrange(6) if depth < 2 else 5
    if choice > 0 and depth > 0 and chance.random() < 0.6 or choice == 5:
        scalar = chance.choice(list(scalars))
        return scalar, lambda: chance.choice([None, *scalars[scalar]])
    inner, value = _kind(chance, scalars, depth + 1)
    if choice < 2:
        return (pa.list_, pa.large_list)[choice](inner), lambda: chance.choice([None, [], [value(), value()]])
    if choice == 2:
        return pa.list_(inner, 2), lambda: [value(), value()]
    if choice == 3:
        return pa.map_(pa.string(), inner), lambda: chance.choice(
            [None, [], [("k", value()), ("a", value())]]
        )
    other, other_value = _kind(chance, scalars, depth + 1)
    return pa.struct([("b", inner), ("a", other)]), lambda: chance.choice(
        [None, {"b": value(), "a": other_value()}]
    )


def generate_table(chance, rows, is_for_parquet):
    """The column `id` numbers the rows, and each type of SCALARS has a column whose name is `key` and the type."""
    scalars = SCALARS | UNORDERED | ({} if is_for_parquet else ONLY_IN_MEMORY)
    columns = {"id": pa.array(range(rows))}
    for scalar, values in scalars.items():
        choices = chance.choice([values, [None, *values]])
        columns[f"{'key' if scalar in SCALARS else 'value'} {scalar}"] = pa.array(
            chance.choices(choices, k=rows), scalar
        )
    for number in range(8):
        nested, value = _kind(chance, SCALARS if is_for_parquet else scalars, 0)
        columns[f"nested {number}"] = pa.array([value() for _ in range(rows)], nested)
    columns["dictionary"] = pa.array(chance.choices([None, *TEXTS], k=rows), pa.string()).dictionary_encode()
    columns["tensor"] = pa.FixedShapeTensorArray.from_numpy_ndarray(
        numpy.arange(rows * 6, dtype="float32").reshape(rows, 2, 3) / 10
    )
    columns["uuid"] = pa.array([chance.randbytes(16) for _ in range(rows)], pa.uuid())
    columns["json"] = pa.array(chance.choices([None, '{"a":1}', "[1.5]", '"x"'], k=rows), pa.json_())
    if not is_for_parquet:
        kinds = pa.array(chance.choices([0, 1], k=rows), pa.int8())
        columns["union"] = pa.UnionArray.from_sparse(kinds, [columns["id"], columns["key string"]])
        columns["list view"] = pa.array(
            [[number] * (number % 3) for number in range(rows)], pa.list_view(pa.int16())
        )
    return pa.table(columns)


def take(table, indices):
    """Unlike Table.take(), this accepts all types."""
    return pa.concat_tables([table.slice(0, 0), *(table.slice(index, 1) for index in indices)])


def describe(table):
    """Returns what assertEqual() can compare, so that NaN equals NaN, and 0.0 differs from -0.0."""

    def text_of(scalar):
        if not scalar.is_valid or not scalar.type.num_fields and not isinstance(scalar, pa.ExtensionScalar):
            return repr(
                getattr(scalar, "value", None)
                if scalar.is_valid and pa.types.is_temporal(scalar.type)
                else scalar.as_py()
            )
        inner = (
            [scalar.value]
            if isinstance(scalar, pa.ExtensionScalar | pa.UnionScalar)
            else scalar.values()
            if isinstance(scalar, pa.StructScalar)
            else scalar.values
        )
        return f"[{', '.join(map(text_of, inner))}]"

    return {
        name: (column.type, list(map(text_of, column)))
        for name, column in zip(table.column_names, table.columns, strict=True)
    }


def assert_same_table(case, actual, expected):
    case.assertEqual(sorted(actual.column_names), sorted(expected.column_names))
    found, wanted = describe(actual), describe(expected)
    for name in ("id", *expected.column_names):
        case.assertEqual(found.get(name), wanted.get(name), name)
