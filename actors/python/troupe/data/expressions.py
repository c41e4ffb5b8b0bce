"""Expressions of columns, such as `(col("price") * 2 > 10) & col("name").is_not_null()`. They are evaluated by pyarrow's kernels."""

from __future__ import annotations

import ast
import dataclasses
import functools
import operator
from collections.abc import Callable, Iterable
from typing import Any

from _troupe_data.arrow_types import pa, pc

from ._tables import require_columns


def _kernel(name: str, is_reversed: bool = False) -> Callable[..., Expr]:
    def apply(*operands: Any) -> Expr:
        return Expr(
            name,
            tuple(
                one if isinstance(one, Expr) else lit(one) for one in operands[:: -1 if is_reversed else 1]
            ),
        )

    return apply


def _divide(dividend: Any, divisor: Any) -> Any:
    return pc.divide(
        dividend.cast(pa.float64(), safe=False) if pa.types.is_integer(dividend.type) else dividend, divisor
    )


def _floor_divide(dividend: Any, divisor: Any) -> Any:
    if not (pa.types.is_integer(dividend.type) and pa.types.is_integer(divisor.type)):
        return pc.floor(pc.divide(dividend, divisor))
    quotient = pc.divide(dividend, divisor)  # It is rounded toward zero.
    is_rounded_up = pc.and_(
        pc.not_equal(pc.multiply(quotient, divisor), dividend),
        pc.xor(pc.less(dividend, 0), pc.less(divisor, 0)),
    )
    return pc.subtract(quotient, is_rounded_up.cast(quotient.type))


def _add(left: Any, right: Any) -> Any:
    is_text = pa.types.is_string(left.type) or pa.types.is_large_string(left.type)
    return (
        pc.binary_join_element_wise(left, right.cast(left.type), pa.scalar("", left.type))
        if is_text
        else pc.add_checked(left, right)
    )


_OWN_KERNELS: dict[str, Callable[..., Any]] = {
    "add": _add,
    "divide": _divide,
    "floor_divide": _floor_divide,
    "modulo": lambda a, b: pc.subtract(a, pc.multiply(_floor_divide(a, b), b)),
    "is_in": lambda column, values: pc.is_in(column, values.values),
}


@dataclasses.dataclass(frozen=True, eq=False)
class Expr:
    """A value that is computed for each row. Combine expressions with arithmetic, comparisons, `&`, `|` and `~`.

    It also has the methods is_null(), is_not_null(), is_nan(), abs(), ceil(), floor(), round(), exp() and ln()."""

    operation: str
    operands: tuple[Any, ...]

    __add__, __radd__ = _kernel("add"), _kernel("add", True)
    __sub__, __rsub__ = _kernel("subtract_checked"), _kernel("subtract_checked", True)
    __mul__, __rmul__ = _kernel("multiply_checked"), _kernel("multiply_checked", True)
    __truediv__, __rtruediv__ = _kernel("divide"), _kernel("divide", True)
    __floordiv__, __mod__ = _kernel("floor_divide"), _kernel("modulo")
    __lt__, __le__, __gt__, __ge__ = (
        _kernel("less"),
        _kernel("less_equal"),
        _kernel("greater"),
        _kernel("greater_equal"),
    )
    __eq__, __ne__ = _kernel("equal"), _kernel("not_equal")  # type: ignore[assignment]
    __and__, __or__, __invert__, __neg__ = (
        _kernel("and_kleene"),
        _kernel("or_kleene"),
        _kernel("invert"),
        _kernel("negate_checked"),
    )
    is_null, is_not_null = _kernel("is_null"), _kernel("is_valid")
    abs, ceil, floor, round, exp, ln, is_nan = map(
        _kernel, ("abs_checked", "ceil", "floor", "round", "exp", "ln", "is_nan")
    )

    def is_in(self, values: Iterable[Any]) -> Expr:
        """Is true for the rows whose value is one of these."""
        return _kernel("is_in")(self, list(values))

    def not_in(self, values: Iterable[Any]) -> Expr:
        """Is true for the rows whose value is none of these."""
        return ~self.is_in(values)

    def __bool__(self) -> bool:
        raise TypeError(
            "an expression has no truth value; combine expressions with &, | and ~ instead of and, or and not"
        )

    def _value(self, table: Any) -> Any:
        if self.operation == "column":
            require_columns(table, self.operands)
            return table[self.operands[0]]
        if self.operation == "literal":
            return pa.scalar(self.operands[0])
        return (_OWN_KERNELS.get(self.operation) or getattr(pc, self.operation))(
            *(operand._value(table) for operand in self.operands)
        )

    def evaluate(self, table: Any) -> Any:
        value = self._value(table)
        return pa.repeat(value, len(table)) if isinstance(value, pa.Scalar) else value


def col(name: str) -> Expr:
    """Returns the expression for a column."""
    return Expr("column", (name,))


def lit(value: Any) -> Expr:
    """Returns the expression for a constant."""
    return Expr("literal", (value,))


_COMPARISONS: dict[type, Callable[[Any, Any], Any]] = {
    ast.Eq: operator.eq,
    ast.NotEq: operator.ne,
    ast.Lt: operator.lt,
    ast.LtE: operator.le,
    ast.Gt: operator.gt,
    ast.GtE: operator.ge,
    ast.In: lambda left, right: left.is_in(right.operands[0]),
    ast.NotIn: lambda left, right: left.not_in(right.operands[0]),
}


def _convert(node: ast.expr) -> Expr:
    if isinstance(node, ast.Name):
        return col(node.id)
    if isinstance(node, ast.BoolOp):
        return functools.reduce(
            operator.and_ if isinstance(node.op, ast.And) else operator.or_, map(_convert, node.values)
        )
    if isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.Not):
        return ~_convert(node.operand)
    if isinstance(node, ast.Compare):
        sides = list(map(_convert, [node.left, *node.comparators]))
        combined: Expr = functools.reduce(
            operator.and_,
            (
                _COMPARISONS[type(sign)](*pair)
                for sign, *pair in zip(node.ops, sides, sides[1:], strict=False)
            ),
        )
        return combined
    return lit(ast.literal_eval(node))


def parse(text: str) -> Expr:
    """Accepts comparisons of columns and constants in Python's syntax, joined by `and`, `or` and `not`."""
    try:
        return _convert(ast.parse(text, mode="eval").body)
    except (KeyError, SyntaxError, ValueError) as error:
        raise ValueError(
            f"expr must compare columns with constants, as in \"score > 3 and name in ['a']\", got {text!r}"
        ) from error
