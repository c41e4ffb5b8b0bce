// Registers the user's functions of records, so that workers can find them by number.
#pragma once

#include <functional>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "troupe/arrow.h"
#include "troupe/detail/data_arguments.h"
#include "troupe/detail/record_steps.h"

namespace troupe::data {

// A JSON object whose fields keep their order. Binary data is a Record::binary_t.
using Record = nlohmann::ordered_json;

namespace detail {

// Appends the results of some records. If it throws for a single record, that record is unchanged.
using RecordFunction = std::function<void(std::span<Record> records, std::vector<Record>& results)>;
using ColumnFunction = std::function<ArrowBatch(ArrowBatch batch)>;
struct BoundFunction {  // It has one of the two.
  RecordFunction on_records;
  ColumnFunction on_columns = {};
};
using BindRecordFunction = BoundFunction (*)(const std::string& arguments);

// Call this before main, in the same order in all processes.
std::uint16_t register_record_function(BindRecordFunction bind);
BoundFunction bind_record_function(const RecordStep& step);  // Throws InvalidArgument.

template <BindRecordFunction Bind>
inline const std::uint16_t record_function_number = register_record_function(Bind);

template <class Tuple>
Tuple decode_arguments(const std::string& encoded) {
  Tuple values;
  troupe::Reader reader(std::as_bytes(std::span(encoded)));
  std::apply([&](auto&... value) { (troupe::decode(reader, value), ...); }, values);
  return values;
}

enum class RecordRole : std::uint8_t { map, filter, flat_map };

template <auto F, RecordRole Role>
BoundFunction bind_per_record(const std::string& encoded) {
  return {[values = decode_arguments<ArgumentsOf<F>>(encoded)](std::span<Record> records,
                                                               std::vector<Record>& results) {
    for (Record& record : records) {
      auto result =
          std::apply([&](const auto&... value) { return F(std::as_const(record), value...); }, values);
      if constexpr (Role == RecordRole::filter) {
        if (result) results.push_back(std::move(record));
      } else if constexpr (Role == RecordRole::flat_map) {
        for (auto& item : result) results.push_back(std::move(item));
      } else if constexpr (std::is_same_v<decltype(result), std::optional<Record>>) {
        if (result) results.push_back(std::move(*result));
      } else {
        results.push_back(std::move(result));
      }
    }
  }};
}

template <class Class, class Method>
Class class_of_method(Method Class::*);

template <auto Method, class Arguments>
BoundFunction bind_per_batch(const std::string& encoded) {
  using Class = decltype(class_of_method(Method));
  auto construct = [](auto&&... value) {
    return std::make_shared<Class>(std::forward<decltype(value)>(value)...);
  };
  auto object = std::apply(construct, decode_arguments<Arguments>(encoded));
  if constexpr (std::is_invocable_r_v<ArrowBatch, decltype(Method), Class&, ArrowBatch>) {
    return {{}, [object](ArrowBatch batch) { return ((*object).*Method)(std::move(batch)); }};
  } else {
    return {[object](std::span<Record> records, std::vector<Record>& results) {
      std::vector<Record> batch(std::make_move_iterator(records.begin()),
                                std::make_move_iterator(records.end()));
      results = ((*object).*Method)(std::move(batch));
    }};
  }
}

template <class T>
using StoredArgument = std::conditional_t<std::is_convertible_v<const T&, std::string_view>, std::string, T>;

template <BindRecordFunction Bind, class Arguments>
RecordStep function_step(const char* name, const Arguments& arguments) {
  troupe::Writer encoded;
  std::apply([&](const auto&... value) { (troupe::encode(encoded, value), ...); }, arguments);
  return {RecordStepKind::function, name, "{}", record_function_number<Bind>, argument_bytes(encoded)};
}

template <auto Method, class Arguments>
RecordStep per_batch_step(const Arguments& arguments) {
  return function_step<&bind_per_batch<Method, Arguments>>("map_batches", arguments);
}

template <auto F, RecordRole Role, class... Args>
RecordStep per_record_step(const char* name, const Args&... arguments) {
  static_assert(sizeof...(Args) == std::tuple_size_v<ArgumentsOf<F>>,
                "pass one argument for each parameter of the function after the record");
  return function_step<&bind_per_record<F, Role>>(name, ArgumentsOf<F>(arguments...));
}

}  // namespace detail
}  // namespace troupe::data
