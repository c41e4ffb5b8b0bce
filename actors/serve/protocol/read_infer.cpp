#include <fmt/core.h>
#include <simdjson.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstring>
#include <limits>
#include <set>

#include "actors/serve/protocol/infer.h"
#include "troupe/with_type.h"

namespace troupe::serve {
namespace {

using simdjson::dom::element;
using simdjson::dom::element_type;

constexpr std::int64_t kMaxDimensions = 12;

std::string text_of(const element& from, const char* what) {
  std::string_view text;
  if (from.get(text) != simdjson::SUCCESS) throw BadRequest(fmt::format("{} must be a string", what));
  return std::string(text);
}

Shape read_shape(const element& from, const std::string& name) {
  simdjson::dom::array sizes;
  if (from.get(sizes) != simdjson::SUCCESS)
    throw BadRequest("the shape of input " + name + " must be a list");
  Shape out;
  out.reserve(std::min<std::size_t>(sizes.size(), kMaxDimensions));
  for (element one : sizes) {
    std::int64_t size = 0;
    if (one.get(size) != simdjson::SUCCESS || size < 0 || out.size() == kMaxDimensions)
      throw BadRequest(fmt::format("the shape of input {} must be a list of at most {} integers >= 0", name,
                                   kMaxDimensions));
    out.push_back(size);
  }
  return out;
}

// Flattens the numbers of a possibly nested list into a buffer.
template <class T>
class Filler {
 public:
  Filler(T* begin, std::int64_t count, const std::string& name)
      : at_(begin), end_(begin + count), name_(name) {}

  // The compiler does not inline simdjson's small functions by itself, and each number needs several.
  [[gnu::flatten]] void add(const element& from) {
    if (!from.is_array()) return put(from);
    for (element one : simdjson::dom::array(from)) one.is_array() ? add(one) : put(one);
  }
  void finish() const {
    if (at_ != end_) refuse("fewer values than its shape requires");
  }

 private:
  [[noreturn, gnu::noinline]] void refuse(
      const char* what = "a value that does not match its datatype") const {
    throw BadRequest("input " + name_ + " has " + what);
  }

  void put(const element& from) {
    if (at_ == end_) refuse("more values than its shape allows");
    *at_++ = number(from);
  }

  T number(const element& from) const {
    switch (from.type()) {
      case element_type::DOUBLE:
        if constexpr (std::is_integral_v<T>) refuse();
        return rounded(double(from));
      case element_type::INT64:
        return from_integer(std::int64_t(from));
      case element_type::UINT64:
        return from_integer(std::uint64_t(from));
      case element_type::BOOL:
        if constexpr (std::is_same_v<T, bool>) return bool(from);
        refuse();
      case element_type::NULL_VALUE:
        return not_finite("NaN");
      case element_type::STRING:
        return not_finite(std::string_view(from));
      default:
        refuse();
    }
  }
  using float_type = std::conditional_t<std::is_same_v<T, double>, double, float>;

  [[gnu::noinline]] T not_finite(std::string_view name) const {
    using Limits = std::numeric_limits<float_type>;
    if constexpr (!std::is_integral_v<T>) {
      if (name == "NaN") return T(Limits::quiet_NaN());
      if (name == "Infinity") return T(Limits::infinity());
      if (name == "-Infinity") return T(-Limits::infinity());
    }
    refuse();
  }

  // A number that overflows was not meant as an infinity.
  template <class Number>
  T rounded(Number value) const {
    T out(static_cast<float_type>(value));
    if (std::isinf(static_cast<float_type>(out))) refuse("a number that is too large for its datatype");
    return out;
  }

  template <class Integer>
  T from_integer(Integer value) const {
    if constexpr (std::is_same_v<T, bool>) {
      if (value != 0 && value != 1) refuse();
      return value != 0;
    } else if constexpr (std::is_integral_v<T>) {
      if (!std::in_range<T>(value)) refuse();
      return static_cast<T>(value);
    } else {
      return rounded(value);
    }
  }

  T* at_;
  T* end_;
  const std::string& name_;
};

void add_texts(const element& from, std::vector<std::string>& out, std::int64_t count,
               const std::string& name, bool allows_null) {
  if (from.type() == element_type::ARRAY) {
    for (element one : simdjson::dom::array(from)) add_texts(one, out, count, name, allows_null);
    return;
  }
  if (static_cast<std::int64_t>(out.size()) == count)
    throw BadRequest(fmt::format("input {} has more values than its shape allows", name));
  out.push_back(allows_null && from.is_null() ? std::string(kMissingText) : text_of(from, "BYTES data"));
}

std::int64_t leaves_of(const element& from) {
  if (!from.is_array()) return 1;
  std::int64_t count = 0;
  for (element one : simdjson::dom::array(from)) count += leaves_of(one);
  return count;
}

// Nested lists must match the rows of the shape. A transposed or ragged matrix would otherwise get responses
// that look correct.
void expect_rows(const element& data, const Shape& shape, const std::string& name) {
  if (shape.size() < 2 || shape[0] < 2 || !data.is_array()) return;
  simdjson::dom::array rows(data);
  if (rows.size() < 2 || !(*rows.begin()).is_array()) return;
  std::int64_t wanted = count_of(shape) / shape[0];
  for (element row : rows)
    if (std::int64_t given = leaves_of(row); given != wanted)
      throw BadRequest(fmt::format("input {} has a row of {} values, but its shape {} requires {}", name,
                                   given, to_string(shape), wanted));
}

void read_json_data(const element& data, const std::string& datatype, std::size_t length,
                    bool allows_null_text, Value& into) {
  std::string name = in_quotes(into.name);
  std::int64_t count = count_of(into.shape);
  // Each element needs at least two characters, so an excessive count is rejected before the allocation.
  if (count < 0 || static_cast<std::size_t>(count) > length)
    throw BadRequest(fmt::format("input {} has fewer values than its shape requires", name));
  expect_rows(data, into.shape, name);
  if (datatype == "BYTES") {
    add_texts(data, into.texts, count, name, allows_null_text);
    if (static_cast<std::int64_t>(into.texts.size()) != count)
      throw BadRequest(fmt::format("input {} has fewer values than its shape requires", name));
    return;
  }
  auto dtype = to_dtype(datatype);
  if (!dtype || *dtype == DType::bf16)
    throw BadRequest(fmt::format("input {} has the datatype {}, which is {}", name, in_quotes(datatype),
                                 dtype ? "supported only as binary data" : "not supported"));
  into.numbers = Tensor::empty(*dtype, Dims(into.shape));
  with_type(*dtype, [&]<class T>(T) {
    Filler<T> filler(static_cast<T*>(into.numbers.data()), count, name);
    filler.add(data);
    filler.finish();
  });
}

void read_binary_data(std::string_view bytes, const std::string& datatype, Value& into) {
  std::string name = in_quotes(into.name);
  std::int64_t count = count_of(into.shape);
  auto refuse = [&] {
    throw BadRequest("input " + name + " has " + std::to_string(bytes.size()) +
                     " bytes, which do not match its datatype and shape");
  };
  if (datatype == "BYTES") {
    if (count < 0 || static_cast<std::size_t>(count) > bytes.size()) refuse();
    while (!bytes.empty()) {
      std::uint32_t size = 0;
      if (bytes.size() < sizeof size) refuse();
      std::memcpy(&size, bytes.data(), sizeof size);
      bytes.remove_prefix(sizeof size);
      if (bytes.size() < size) refuse();
      into.texts.emplace_back(bytes.substr(0, size));
      bytes.remove_prefix(size);
    }
    if (static_cast<std::int64_t>(into.texts.size()) != count) refuse();
    return;
  }
  auto dtype = to_dtype(datatype);
  if (!dtype)
    throw BadRequest(
        fmt::format("input {} has the datatype {}, which is not supported", name, in_quotes(datatype)));
  if (count < 0 || static_cast<std::size_t>(count) != bytes.size() / size_of(*dtype) ||
      bytes.size() % size_of(*dtype) != 0)
    refuse();
  into.numbers = Tensor::empty(*dtype, Dims(into.shape));
  if (!bytes.empty()) std::memcpy(into.numbers.data(), bytes.data(), bytes.size());
}

std::uint64_t number_of(const element& from, const char* key) {
  element found;
  std::uint64_t number = 0;
  if (from.at_key(key).get(found) != simdjson::SUCCESS) return 0;
  std::string_view text;
  if (found.get(text) == simdjson::SUCCESS) {
    std::from_chars(text.data(), text.data() + text.size(), number);
  } else if (found.get(number) != simdjson::SUCCESS) {
    throw BadRequest(fmt::format("the parameter {} must be an integer >= 0", key));
  }
  return number;
}

bool boolean_of(const element& from, const char* key, bool otherwise) {
  bool boolean = otherwise;
  element found;
  if (from.at_key(key).get(found) == simdjson::SUCCESS && found.get(boolean) != simdjson::SUCCESS)
    throw BadRequest("the parameter " + std::string(key) + " must be true or false");
  return boolean;
}

std::string other_parameters(const element& from) {
  if (!from.is_object()) return "{}";
  std::string out = "{";
  for (auto [key, value] : simdjson::dom::object(from)) {
    if (key == "binary_data_output" || key == "priority" || key == "timeout") continue;
    append_json(out += out.size() > 1 ? "," : "", key);
    out += ":" + simdjson::minify(value);
  }
  return out + "}";
}

void refuse_shared_memory(const element& tensor, const std::string& name) {
  if (tensor["parameters"]["shared_memory_region"].error() == simdjson::SUCCESS)
    throw BadRequest(
        fmt::format("the parameter shared_memory_region of {} is not supported", in_quotes(name)));
}

void check_input_names(const Values& inputs) {
  std::set<std::string_view> names;
  for (const Value& input : inputs) {
    if (input.name == kParametersName || input.name == kPlainName || input.name == kSeparatorName)
      throw BadRequest(fmt::format("the input name {} is reserved", in_quotes(input.name)));
    if (inputs.size() > 1 && !names.insert(input.name).second)
      throw BadRequest(fmt::format("input {} is given more than once", in_quotes(input.name)));
  }
}

// Python's json module writes NaN, Infinity and -Infinity, which JSON lacks. Returns the text with null for
// NaN and with the other two in quotes, or nothing if it has none of them.
std::optional<std::string> replace_non_finite(std::string_view json) {
  constexpr std::pair<std::string_view, std::string_view> kWords[] = {
      {"NaN", "null"}, {"Infinity", R"("Infinity")"}, {"-Infinity", R"("-Infinity")"}};
  std::string out;
  bool is_in_string = false;
  for (std::size_t i = 0; i < json.size();) {
    std::string_view part = json.substr(i, is_in_string && json[i] == '\\' ? 2 : 1);
    std::string_view replacement = part;
    if (json[i] == '"') is_in_string = !is_in_string;
    for (const auto& [word, other] : kWords) {
      if (is_in_string || !json.substr(i).starts_with(word)) continue;
      part = word;
      replacement = other;
    }
    out += replacement;
    i += part.size();
  }
  if (out.size() == json.size()) return std::nullopt;
  return out;
}

void read_input(const element& from, std::size_t length, bool allows_null_text, std::string_view& binary,
                Value& into) {
  element part;
  if (from.at_key("name").get(part) != simdjson::SUCCESS) throw BadRequest("an input has no name");
  into.name = text_of(part, "an input's name");
  std::string name = in_quotes(into.name);
  if (from.at_key("datatype").get(part) != simdjson::SUCCESS)
    throw BadRequest("input " + name + " has no datatype");
  std::string datatype = text_of(part, "a datatype");
  if (from.at_key("shape").get(part) != simdjson::SUCCESS)
    throw BadRequest("input " + name + " has no shape");
  into.shape = read_shape(part, name);
  element parameters;
  element size;
  if (from.at_key("parameters").get(parameters) == simdjson::SUCCESS &&
      parameters.at_key("binary_data_size").get(size) == simdjson::SUCCESS) {
    std::uint64_t bytes = number_of(parameters, "binary_data_size");
    if (bytes > binary.size())
      throw BadRequest(fmt::format("binary_data_size of input {} is {}, but only {} bytes remain in the body",
                                   name, bytes, binary.size()));
    read_binary_data(binary.substr(0, bytes), datatype, into);
    binary.remove_prefix(bytes);
    return;
  }
  if (from.at_key("data").get(part) != simdjson::SUCCESS) {
    refuse_shared_memory(from, into.name);
    throw BadRequest("input " + name + " has no data");
  }
  read_json_data(part, datatype, length, allows_null_text, into);
}

void read_outputs(const element& from, InferRequest& into) {
  simdjson::dom::array outputs;
  if (from.get(outputs) != simdjson::SUCCESS) throw BadRequest("outputs must be a list");
  for (element one : outputs) {
    WantedOutput wanted;
    element part;
    if (one.at_key("name").get(part) != simdjson::SUCCESS) throw BadRequest("an output has no name");
    wanted.name = text_of(part, "an output's name");
    wanted.is_binary = into.is_binary;
    if (one.at_key("parameters").get(part) == simdjson::SUCCESS) {
      refuse_shared_memory(one, wanted.name);
      wanted.is_binary = boolean_of(part, "binary_data", into.is_binary);
      wanted.classes =
          static_cast<std::int64_t>(std::min<std::uint64_t>(number_of(part, "classification"), INT32_MAX));
    }
    into.outputs.push_back(std::move(wanted));
  }
}

std::string why_unreadable(simdjson::error_code error) {
  return fmt::format("the body is not valid JSON: {}{}", simdjson::error_message(error),
                     error == simdjson::NUMBER_ERROR ? "; integers must fit in 64 bits" : "");
}

// The entire body is the only input, which has at most one variable dimension.
InferRequest read_raw(std::string_view bytes, const Signature& signature) {
  if (signature.inputs.size() != 1) throw BadRequest("a raw request needs a model with one input");
  const Port& port = signature.inputs[0];
  InferRequest out;
  out.is_binary = true;
  Value value{port.name, port.shape, {}, {}};
  auto dtype = to_dtype(port.datatype);
  std::int64_t known = 1;
  for (std::int64_t size : port.shape) known *= size == -1 ? 1 : size;
  auto count = dtype ? static_cast<std::int64_t>(bytes.size() / size_of(*dtype)) : 1;
  for (std::int64_t& size : value.shape)
    size = size == -1 ? std::exchange(count, known) / std::max<std::int64_t>(known, 1) : size;
  if (!dtype && count_of(value.shape) == 1)
    value.texts.emplace_back(bytes);  // The raw file has no length prefix.
  else
    read_binary_data(bytes, port.datatype, value);
  out.inputs.push_back(std::move(value));
  return out;
}

}  // namespace

InferRequest read_infer(const std::string& body, std::string_view header, const Signature& signature) {
  std::size_t length = body.size();
  if (!header.empty()) {
    auto [end, error] = std::from_chars(header.data(), header.data() + header.size(), length);
    if (error != std::errc() || end != header.data() + header.size() || length > body.size())
      throw BadRequest("Inference-Header-Content-Length must be a number from 0 to the length of the body, " +
                       std::to_string(body.size()));
    if (length == 0) return read_raw(body, signature);
  }
  // A parser retains memory in proportion to the largest body that it has parsed.
  constexpr std::size_t kLargestKept = std::size_t{4} << 20;
  thread_local simdjson::dom::parser kept;
  std::optional<simdjson::dom::parser> own;
  simdjson::dom::parser& parser = length > kLargestKept ? own.emplace() : kept;
  element all;
  // The body is followed by the padding that the parser requires.
  if (auto error = parser.parse(body.data(), length, false).get(all); error != simdjson::SUCCESS) {
    std::optional<std::string> valid = replace_non_finite({body.data(), length});
    if (!valid || parser.parse(*valid).get(all) != simdjson::SUCCESS) throw BadRequest(why_unreadable(error));
  }
  if (all.type() != element_type::OBJECT) throw BadRequest("the body must be a JSON object with inputs");
  InferRequest out;
  element part;
  if (all.at_key("id").get(part) == simdjson::SUCCESS && !part.is_null()) out.id = text_of(part, "the id");
  if (all.at_key("parameters").get(part) == simdjson::SUCCESS) {
    out.is_binary = boolean_of(part, "binary_data_output", false);
    out.priority = number_of(part, "priority");
    out.timeout = number_of(part, "timeout");
    out.parameters = other_parameters(part);
    element sequence;
    if (!signature.takes_parameters && part.at_key("sequence_id").get(sequence) == simdjson::SUCCESS &&
        simdjson::minify(sequence) != "0" && simdjson::minify(sequence) != "\"\"")
      throw BadRequest("the parameter sequence_id is not supported: requests are routed independently");
  }
  simdjson::dom::array inputs;
  if (all.at_key("inputs").get(inputs) != simdjson::SUCCESS)
    throw BadRequest("the request has no list of inputs");
  std::string_view binary = std::string_view(body).substr(length);
  for (element one : inputs)
    read_input(one, length, signature.is_informational, binary, out.inputs.emplace_back());
  check_input_names(out.inputs);
  if (!binary.empty())
    throw BadRequest("the body has " + std::to_string(binary.size()) + " bytes that belong to no input");
  if (all.at_key("outputs").get(part) == simdjson::SUCCESS && !part.is_null()) read_outputs(part, out);
  return out;
}

bool asks_for_ready(const std::string& body) {
  simdjson::dom::parser parser;
  element all;
  return parser.parse(body).get(all) == simdjson::SUCCESS && boolean_of(all, "ready", false);
}

}  // namespace troupe::serve
