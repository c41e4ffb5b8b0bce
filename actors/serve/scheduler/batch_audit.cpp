#include "actors/serve/scheduler/batch_audit.h"

#include <fmt/core.h>

#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstring>
#include <random>

#include "actors/serve/protocol/values.h"

namespace troupe::serve {
namespace {

constexpr std::size_t kFullyCheckedBatches = 8;
constexpr std::size_t kMaxChecksPerBatch = 8;
constexpr std::size_t kSpotCheckInterval = 32;
constexpr std::size_t kMaxKinds = 4096;

// Returns 0 for the types that must be equal. A GPU may multiply FP32 values with the precision of FP16.
double rounding_of(DType dtype) {
  if (dtype == DType::bf16) return 5e-2;
  if (dtype == DType::f16) return 1e-2;
  return dtype == DType::f32 || dtype == DType::f64 ? 2e-3 : 0;
}

// A small value may be the difference of large ones, so the typical size of the tensor's values counts too.
bool is_close(double a, double b, double rounding, double typical) {
  constexpr double kNegligible = 1e-6;
  if (!std::isfinite(a) || !std::isfinite(b)) return a == b || (std::isnan(a) && std::isnan(b));
  return std::abs(a - b) <= rounding * (std::abs(a) + typical) + kNegligible;
}

// Text may be JSON with rounded numbers.
bool is_close_text(std::string_view a, std::string_view b) {
  while (!a.empty() && !b.empty()) {
    double x = 0;
    double y = 0;
    auto size_of_number = [](std::string_view text, double& number) -> std::size_t {
      if (text[0] != '-' && (text[0] < '0' || text[0] > '9')) return 0;
      return static_cast<std::size_t>(std::from_chars(text.data(), text.data() + text.size(), number).ptr -
                                      text.data());
    };
    std::size_t x_size = size_of_number(a, x);
    std::size_t y_size = size_of_number(b, y);
    bool are_fractions = x_size > 0 && y_size > 0 && (x != std::floor(x) || y != std::floor(y));
    if (!are_fractions) x_size = y_size = std::max<std::size_t>(x_size, 1);
    if (are_fractions ? !is_close(x, y, rounding_of(DType::f32), 0)
                      : a.substr(0, x_size) != b.substr(0, x_size))
      return false;
    a.remove_prefix(x_size);
    b.remove_prefix(y_size);
  }
  return a.empty() && b.empty();
}

bool has_same_bytes(const Value& a, const Value& b) {
  if (a.shape != b.shape || a.texts != b.texts || datatype_of(a) != datatype_of(b)) return false;
  return !a.numbers.defined() || a.numbers.nbytes() == 0 ||
         std::memcmp(a.numbers.data(), b.numbers.data(), a.numbers.nbytes()) == 0;
}

bool has_close_values(const Value& a, const Value& b) {
  if (has_same_bytes(a, b)) return true;
  if (!a.numbers.defined()) return std::ranges::equal(a.texts, b.texts, is_close_text);
  double rounding = rounding_of(a.numbers.dtype());
  if (rounding == 0) return false;
  Tensor x = a.numbers.to(DType::f64);
  Tensor y = b.numbers.to(DType::f64);
  std::vector<double> sizes;
  for (double value : x.span<const double>())
    if (std::isfinite(value) && value != 0) sizes.push_back(std::abs(value));
  if (sizes.empty()) sizes.push_back(0);
  auto median = sizes.begin() + (std::ssize(sizes) - 1) / 2;
  std::ranges::nth_element(sizes, median);
  return std::ranges::equal(x.span<const double>(), y.span<const double>(),
                            [&](double p, double q) { return is_close(p, q, rounding, *median); });
}

// Equal requests reveal little: each of them may have got the response of another one.
bool has_variety(const std::vector<const Values*>& requests) {
  auto is_same = [](const Value& a, const Value& b) {
    return a.name == kParametersName || has_same_bytes(a, b);
  };
  return std::ranges::any_of(
      requests, [&](const Values* other) { return !std::ranges::equal(*requests[0], *other, is_same); });
}

// Returns the binary exponent of the largest value. Infinity and NaN have one of their own.
std::uint32_t magnitude_of(const Tensor& numbers) {
  constexpr std::uint32_t kExponentBits = 0x7F800000;
  Tensor floats = numbers.to(DType::f32);
  std::uint32_t largest = 0;
  for (float value : floats.span<const float>())
    largest = std::max(largest, std::bit_cast<std::uint32_t>(value) & kExponentBits);
  return largest;
}

// The requests of a batch in which one input is smallest and largest.
struct Extremes {
  BatchAudit::Contrast contrast;
  std::size_t smallest = 0;
  std::size_t largest = 0;
};

std::vector<Extremes> find_extremes(const std::vector<const Values*>& requests) {
  std::vector<Extremes> out;
  std::vector<std::uint32_t> magnitudes(requests.size());
  for (std::size_t input = 0; input < requests[0]->size(); ++input) {
    auto has_numbers = [&](const Values* one) {
      return input < one->size() && (*one)[input].numbers.defined();
    };
    if (!std::ranges::all_of(requests, has_numbers)) continue;
    for (std::size_t i = 0; i < requests.size(); ++i)
      magnitudes[i] = magnitude_of((*requests[i])[input].numbers);
    auto [smallest, largest] = std::ranges::minmax_element(magnitudes);
    out.push_back({{input, *smallest, *largest},
                   static_cast<std::size_t>(smallest - magnitudes.begin()),
                   static_cast<std::size_t>(largest - magnitudes.begin())});
  }
  return out;
}

std::vector<Port> form_of(const Values& outputs, bool keeps_rows) {
  std::vector<Port> out;
  for (const Value& value : outputs) {
    out.push_back({value.name, datatype_of(value), value.shape});
    if (!keeps_rows && !value.shape.empty()) out.back().shape[0] = -1;
  }
  return out;
}

std::string compare_forms(const std::vector<Port>& a, const std::vector<Port>& b, const char* a_is,
                          const char* b_is) {
  for (std::size_t i = 0; i < std::max(a.size(), b.size()); ++i) {
    auto describe = [i](const std::vector<Port>& form) {
      return i < form.size()
                 ? fmt::format("'{}' {} {}", form[i].name, form[i].datatype, to_string(form[i].shape))
                 : std::string("missing");
    };
    bool is_same = i < a.size() && i < b.size() && a[i].name == b[i].name && a[i].datatype == b[i].datatype &&
                   a[i].shape == b[i].shape;
    if (!is_same) return fmt::format("an output is {} {}, but {} {}", describe(a), a_is, describe(b), b_is);
  }
  return "";
}

// Integers are 0 or 1, because they may be indices.
Value generate_input(const Port& port, std::int64_t rows, double scale, std::minstd_rand& random) {
  constexpr std::int64_t kOpenSize = 3;
  constexpr const char* kTexts[] = {"Good", "The film was long, slow and rather dull.", "Not bad", "2 + 2"};
  Value value{port.name, port.shape, {}, {}};
  std::ranges::replace(value.shape, -1, kOpenSize);
  value.shape[0] = rows;
  std::optional<DType> dtype = to_dtype(port.datatype);
  if (!dtype) {
    for (std::int64_t i = 0; i < count_of(value.shape); ++i)
      value.texts.emplace_back(kTexts[random() % std::size(kTexts)]);
    return value;
  }
  Tensor numbers = Tensor::empty(DType::f64, Dims(value.shape));
  std::uniform_real_distribution<double> uniform(0, scale);
  for (double& number : numbers.span<double>())
    number = rounding_of(*dtype) > 0 ? uniform(random) : static_cast<double>(random() >> 8 & 1);
  value.numbers = numbers.to(*dtype);
  return value;
}

}  // namespace

std::string describe_difference(const Values& alone, const Values& together) {
  std::string difference =
      compare_forms(form_of(alone, true), form_of(together, true), "alone", "in a batch");
  for (std::size_t i = 0; difference.empty() && i < alone.size(); ++i) {
    if (!has_close_values(alone[i], together[i]))
      difference = fmt::format("the output '{}' has other values in a batch than alone", alone[i].name);
  }
  return difference;
}

std::string describe_missing_rows(const Values& outputs, std::int64_t rows) {
  for (const Value& value : outputs) {
    if (value.shape.empty() || value.shape[0] != rows) {
      return fmt::format("the output '{}' must have one row for each input row, but has the shape {} for {}",
                         value.name, to_string(value.shape), rows);
    }
  }
  return "";
}

std::vector<Values> generate_requests(const Signature& signature) {
  auto has_rows = [](const Port& port) { return !port.shape.empty() && port.shape[0] == -1; };
  if (signature.inputs.empty() || !std::ranges::all_of(signature.inputs, has_rows)) return {};
  std::minstd_rand random;
  std::vector<Values> out;
  for (auto [rows, scale] : {std::pair(1, 1.0), {1, 0.01}, {2, 4.0}, {1, 2.0}}) {
    Values& request = out.emplace_back();
    for (const Port& port : signature.inputs) request.push_back(generate_input(port, rows, scale, random));
    if (signature.takes_parameters) request.push_back(parameters_value("{}"));
  }
  return out;
}

BatchAudit::Kind& BatchAudit::entry_of(std::uint64_t kind) {
  if (kinds_.size() >= kMaxKinds && !kinds_.contains(kind)) kinds_.erase(kinds_.begin());
  return kinds_[kind];
}

std::vector<std::size_t> BatchAudit::choose(std::uint64_t kind, const std::vector<const Values*>& requests) {
  std::vector<Extremes> extremes = find_extremes(requests);
  std::unique_lock lock(mutex_);
  const Kind& known = entry_of(kind);
  std::erase_if(extremes, [&](const Extremes& one) { return known.contrasts.contains(one.contrast); });
  bool is_confirmed = known.is_confirmed;
  bool lacks_variety = !known.is_confirmed_with_variety || varied_confirmations_ < kFullyCheckedBatches;
  std::size_t count = ++unchecked_batches_;
  lock.unlock();
  std::set<std::size_t> chosen;
  for (const Extremes& one : extremes) chosen.insert({one.smallest, one.largest});
  if (!is_confirmed || (lacks_variety && has_variety(requests))) {
    std::size_t checks = std::min(requests.size(), kMaxChecksPerBatch);
    for (std::size_t i = 0; i < checks; ++i) chosen.insert(i * requests.size() / checks);
  }
  if (chosen.empty() && count % kSpotCheckInterval == 0)
    return {count / kSpotCheckInterval % requests.size()};
  return {chosen.begin(), chosen.end()};
}

void BatchAudit::confirm(std::uint64_t kind, const std::vector<const Values*>& requests) {
  bool is_varied = has_variety(requests);
  std::vector<Extremes> extremes = find_extremes(requests);
  std::lock_guard lock(mutex_);
  Kind& known = entry_of(kind);
  for (const Extremes& one : extremes) known.contrasts.insert(one.contrast);
  known.is_confirmed = true;
  known.is_confirmed_with_variety |= is_varied;
  varied_confirmations_ += is_varied ? 1 : 0;
}

std::string BatchAudit::check_form(std::uint64_t kind, const Values& outputs) {
  std::vector<Port> form = form_of(outputs, false);
  std::lock_guard lock(mutex_);
  Kind& known = entry_of(kind);
  if (known.form.empty()) known.form = form;
  return compare_forms(known.form, form, "for some values", "for others");
}

bool BatchAudit::refuse(const std::string& why) {
  std::lock_guard lock(mutex_);
  if (is_refused_.exchange(true)) return false;
  refusal_ = why;
  return true;
}

std::string BatchAudit::refusal() const {
  std::lock_guard lock(mutex_);
  return refusal_;
}

}  // namespace troupe::serve
