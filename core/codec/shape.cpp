#include "core/codec/shape.h"

#include <fmt/core.h>

namespace troupe::codec_internal {

void TypeFacts::set(Form its_form, std::uint64_t its_size, std::initializer_list<Shape> its_parts) {
  form = its_form;
  size = its_size;
  parts = its_parts;
  names.is_enum = form == Form::enumeration;
}

void TypeFacts::set_name(const char* spelling) { names.name = type_in(spelling); }

void TypeFacts::set_period(std::intmax_t numerator, std::intmax_t denominator) {
  names.name = fmt::format("a duration in units of {}/{} s", numerator, denominator);
}

}  // namespace troupe::codec_internal
