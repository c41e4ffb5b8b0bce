// Code of release 0.2 that compiles only at its API level. aliases_test.cpp has the forms of release 0.3.
#define TROUPE_API_LEVEL 2

#include <gtest/gtest.h>
#include <troupe/data.h>
#include <troupe/http.h>
#include <troupe/serve.h>
#include <troupe/sweep.h>
#include <troupe/train.h>
#include <troupe/troupe.h>

#include "core/codec/structure.h"

struct Thermostat {
  int target() { return 20; }
};
namespace troupe {
template <>
inline constexpr auto actor<Thermostat> = describe<Thermostat>("Thermostat").methods<&Thermostat::target>();
}  // namespace troupe
static_assert(troupe::is_described<Thermostat>);

struct Pager {
  explicit Pager(const troupe::Error& /*cause*/) {}
};
template <>
inline constexpr auto troupe::actor<Pager> = describe<Pager>("Pager").constructor<Error>();

// Release 0.3 has added aliases with these names.
struct Metrics {};
struct OnChunk {};
struct Result {};
struct Tokenizer {};
struct TokenizerTrainer {};
namespace with_libraries {
using namespace troupe::data;
using namespace troupe::serve;
using namespace troupe::sweep;
using namespace troupe::train;
static_assert(std::is_same_v<std::tuple<Metrics, OnChunk, Result, Tokenizer, TokenizerTrainer>,
                             std::tuple<::Metrics, ::OnChunk, ::Result, ::Tokenizer, ::TokenizerTrainer>>);
}  // namespace with_libraries

struct JournalLocation {};
struct PlacementGroup {};
struct PlacementGroupOptions {};
namespace with_actors {
using namespace troupe;
static_assert(std::is_empty_v<JournalLocation> && std::is_empty_v<PlacementGroup> &&
              std::is_empty_v<PlacementGroupOptions>);
}  // namespace with_actors

namespace {

namespace serve = troupe::serve;
namespace train = troupe::train;

TEST(Release02, BindingsReferToTheMembers) {
  serve::Request request{"GET", "/a", "b=1", "text/plain", "body"};
  auto& [method, path, query, type, body] = request;
  EXPECT_EQ(method + path + query + type + body, "GET/ab=1text/plainbody");
  body = "changed";
  EXPECT_EQ(request.body, "changed");

  const serve::Signature signature{{{"x", "FP32", {1}}}, {}, true};
  const auto& [inputs, outputs, takes_parameters] = signature;
  static_assert(std::is_same_v<decltype(takes_parameters), const bool>);
  EXPECT_EQ(&inputs, &signature.inputs);
  EXPECT_EQ(&outputs, &signature.outputs);
  EXPECT_TRUE(takes_parameters);

  auto [text, content_type, status] = serve::Response{"gone", "text/html", 410};
  EXPECT_EQ(text + content_type + std::to_string(status), "gonetext/html410");
}

// Checks that a binding has `count` names, of which the last is this member.
template <class T, class Member>
void expect_bindings(std::size_t count, Member T::*last) {
  T value{};
  EXPECT_EQ(std::tuple_size_v<T>, count);
  EXPECT_EQ(&get<std::tuple_size_v<T> - 1>(value), &(value.*last));
}

TEST(Release02, BindingsEndWithTheLastMemberOfThatRelease) {
  expect_bindings(11, &troupe::HttpOptions::patience);
  expect_bindings(8, &troupe::data::Report::examples);
  expect_bindings(3, &troupe::sweep::Best::parameters);
  expect_bindings(7, &troupe::sweep::Outcome::folder);
  expect_bindings(2, &train::Batch::seed);
  expect_bindings(5, &train::Outcome::parameters);
  expect_bindings(8, &train::Progress::slow);
  expect_bindings(23, &train::Settings::spreads);
}

// It has the members of serve::Response, so the libraries and other programs encode both alike.
struct PlainResponse {
  std::string body, type;
  int status = 0;
  serve::Headers headers;
};

TEST(Release02, TheEncodingIncludesTheLaterMembers) {
  troupe::Writer bytes;
  troupe::encode(bytes, serve::Response{"body", "type", 201, {{"name", "value"}}});
  troupe::Reader reader(bytes.bytes());
  PlainResponse decoded;
  troupe::decode(reader, decoded);
  EXPECT_EQ(reader.remaining(), 0U);
  EXPECT_EQ(decoded.status, 201);
  EXPECT_EQ(decoded.headers, (serve::Headers{{"name", "value"}}));
  EXPECT_EQ(troupe::Structure::of<serve::Response>(), troupe::Structure::of<PlainResponse>());
  EXPECT_EQ(troupe::Structure::names_of<serve::Response>().at(0).members,
            troupe::Structure::names_of<PlainResponse>().at(0).members);
}

// The calls of the EQUIVALENTS in interface/declarations.py.
static_assert(std::is_same_v<decltype(*std::declval<const troupe::Object<int>&>()), const int&>);
static_assert(std::is_same_v<decltype(troupe::Writer().bytes()), std::span<const std::byte>>);

}  // namespace
