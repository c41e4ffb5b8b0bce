// Snapshots that one build saves and another build loads.
#include "core/codec/layout.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "core/codec/archive.h"

namespace troupe::layout_test {

using Save = std::function<void(Writer&)>;
using Load = std::function<void(Reader&)>;
using testing::AllOf;
using testing::HasSubstr;

struct Account {
  int id = 0, balance = 0;
};
struct Appended {
  int id = 0, balance = 0;
  std::string currency = "EUR";
  int limits[2] = {5, 6};
};
struct Inserted {
  int id = 0, fee = 7, balance = 0;
};
struct Reordered {
  int balance = 0, id = 0;
};
struct Renamed {
  int id = 0, amount = 0;
};
struct RenamedAndGrown {
  int id = 0, fee = 0, amount = 0;
};
struct Shrunk {
  int id = 0;
};
struct Widened {
  int id = 0;
  long balance = 0;
};
struct Transfer {
  Account from, to;
};
template <class T>
struct Tree {
  T value;
  std::vector<Tree> children;
};
struct Custom {
  int id = 0, balance = 0;
  template <class Archive>
  void serialize(Archive& archive, std::uint32_t version) {
    archive(id);
    if (version == 2) archive(balance);
  }
};
// The same class in two builds.
template <class T>
struct Bank {
  std::vector<T> accounts;
  static std::string structure() { return "Bank"; }
  template <class Archive>
  void serialize(Archive& archive) {
    archive(accounts);
  }
};

enum class State { open, closed };
enum class MoreStates { open, closed, frozen };
enum class Renumbered { frozen, open, closed };

}  // namespace troupe::layout_test

CEREAL_CLASS_VERSION(troupe::layout_test::Custom, 2)

namespace troupe::layout_test {

template <class... T>
Save encoding(const T&... values) {
  return [&](Writer& to) { (encode(to, values), ...); };
}
template <class... T>
Load decoding(T&... values) {
  return [&](Reader& from) { (decode(from, values), ...); };
}

// Returns the error, or "loaded". `edit` may change the layout.
std::string outcome(const Save& save, const Load& load, const std::function<void(std::string&)>& edit = {}) {
  Writer bytes, plain;
  std::string layout = save_with_layout(bytes, save);
  save(plain);
  EXPECT_TRUE(std::ranges::equal(bytes.bytes(), plain.bytes()));
  if (edit) edit(layout);
  Reader from(bytes.bytes());
  try {
    load_with_layout(from, layout, load);
  } catch (const DecodeError& e) {
    return e.what();
  }
  return "loaded";
}

template <class... Loaded, class... Saved>
std::string load_as(const Saved&... saved) {
  std::tuple<Loaded...> values;
  return outcome(encoding(saved...), std::apply(decoding<Loaded...>, values));
}

TEST(Layout, NewFieldsGetTheirDefaults) {
  Appended appended{0, 0, "stale", {0, 0}};
  Inserted inserted;
  EXPECT_EQ(outcome(encoding(Account{1, 2}, Account{3, 4}), decoding(appended, inserted)), "loaded");
  EXPECT_EQ(std::tuple(appended.id, appended.balance, appended.currency, appended.limits[1]),
            std::tuple(1, 2, "EUR", 6));
  EXPECT_EQ(std::tuple(inserted.id, inserted.fee, inserted.balance), std::tuple(3, 7, 4));
}

TEST(Layout, StructsGrowAtAnyDepth) {
  std::map<int, std::optional<Tree<Account>>> saved{{1, Tree<Account>{{1, 2}, {{{3, 4}, {}}}}}};
  std::map<int, std::optional<Tree<Inserted>>> loaded;
  std::variant<int, std::shared_ptr<Account>> saved_choice = std::make_shared<Account>(Account{5, 6});
  std::variant<int, std::shared_ptr<Inserted>, bool> choice;
  ASSERT_EQ(outcome(encoding(saved, saved_choice), decoding(loaded, choice)), "loaded");
  const Inserted& child = loaded.at(1)->children.at(0).value;
  EXPECT_EQ(std::tuple(child.id, child.fee, child.balance), std::tuple(3, 7, 4));
  EXPECT_EQ(std::get<1>(choice)->balance, 6);
}

TEST(Layout, StructsInsideCustomSerializationAreFoundByName) {
  auto rename_account_to = [](const std::string& name) {
    return [name](std::string& layout) {
      std::string before = "troupe::layout_test::Account", after = "troupe::layout_test::" + name;
      std::size_t at = layout.find(before);
      layout.replace(at, before.size(), after);
      layout[at - sizeof(std::uint64_t)] = static_cast<char>(after.size());
    };
  };
  Bank<Account> saved{{{1, 2}, {3, 4}}};
  Bank<Inserted> grown;
  ASSERT_EQ(outcome(encoding(saved), decoding(grown), rename_account_to("Inserted")), "loaded");
  EXPECT_EQ(std::tuple(grown.accounts.at(1).fee, grown.accounts.at(1).balance), std::tuple(7, 4));
  Bank<Reordered> reordered;
  EXPECT_THAT(outcome(encoding(saved), decoding(reordered), rename_account_to("Reordered")),
              HasSubstr("restore their order"));
}

TEST(Layout, RenamingAndAppendingAreAllowed) {
  EXPECT_EQ((load_as<Renamed, MoreStates, std::deque<int>>(Account(), State::closed, std::vector{1})),
            "loaded");
  EXPECT_EQ(load_as<Custom>(Custom{1, 2}), "loaded");
}

TEST(Layout, ChangedFieldsAreRefusedByName) {
  EXPECT_THAT(load_as<Reordered>(Account()),
              AllOf(HasSubstr("field balance of troupe::layout_test::Reordered"), HasSubstr("order")));
  EXPECT_THAT(load_as<std::vector<Shrunk>>(std::vector<Account>()),
              HasSubstr("the field balance of troupe::layout_test::Shrunk"));
  EXPECT_THAT(
      load_as<Widened>(Account()),
      HasSubstr("field balance of troupe::layout_test::Widened has int32 in the snapshot, but int64"));
  EXPECT_THAT(load_as<RenamedAndGrown>(Account()), HasSubstr("separate upgrades"));
  EXPECT_THAT(load_as<Renumbered>(State::open),
              HasSubstr("the enumerator open of troupe::layout_test::State is 0 in the snapshot and 1"));
}

TEST(Layout, OtherTypesAreRefused) {
  EXPECT_THAT(load_as<float>(1), HasSubstr("the value at byte 0 has int32 in the snapshot, but float32"));
  EXPECT_THAT((load_as<int, unsigned>(1, 2)), HasSubstr("byte 4 has int32 in the snapshot, but uint32"));
  EXPECT_THAT((load_as<double, long>(1L, 2.0)), HasSubstr("int64"));
  EXPECT_THAT((load_as<Renamed, Account>(Account(), Renamed())), HasSubstr("Account in the snapshot"));
  EXPECT_THAT(load_as<std::chrono::seconds>(std::chrono::hours(1)), HasSubstr("3600/1 s"));
  EXPECT_THAT(load_as<Custom>(Account()), HasSubstr("Custom (versioned serialization)"));
  EXPECT_THAT(load_as<Account>(Custom()), HasSubstr("Custom (versioned serialization)"));
  EXPECT_THAT((load_as<std::variant<float, int>>(std::variant<int, float>())), HasSubstr("float32"));
  EXPECT_THAT((load_as<std::vector<int>>(std::map<int, int>())), HasSubstr("(int32, int32)"));
  EXPECT_THAT((load_as<Inserted, Inserted>(Account(), std::tuple(1, 2, 3))), HasSubstr("different fields"));
}

TEST(Layout, AValueThatWasNotSavedCannotBeRead) {
  EXPECT_THAT((load_as<int, int>(1)), HasSubstr("no value for the int32"));
  int first = 0, second = 0;
  EXPECT_EQ(outcome(encoding(1),
                    [&](Reader& from) {
                      decode(from, first);
                      if (from.remaining() > 0) decode(from, second);
                      EXPECT_THROW(decode(from, second), DecodeError);
                    }),
            "loaded");
}

TEST(Layout, AContainerThatCouldLoseElementsIsRefused) {
  EXPECT_THAT(load_as<std::set<int>>(std::vector{3, 1, 3}), HasSubstr("could drop or reorder"));
  EXPECT_THAT(load_as<std::multiset<int>>(std::vector{3, 1, 3}), HasSubstr("could drop or reorder"));
  EXPECT_THAT((load_as<std::map<int, int>>(std::multimap<int, int>())), HasSubstr("could drop or reorder"));
  EXPECT_EQ(load_as<std::unordered_set<int>>(std::set{1, 3}), "loaded");
}

enum class Status { missing = 404, broken = 500, flag = 1 << 20 };
enum class SwappedCodes { missing = 500, broken = 404 };
enum class MovedFlag { flag = 1 << 21 };

TEST(Layout, LargeEnumeratorsKeepTheirNumbers) {
  EXPECT_THAT(load_as<SwappedCodes>(Status::missing), HasSubstr("missing"));
  EXPECT_THAT(load_as<MovedFlag>(Status::flag), HasSubstr("flag"));
}

TEST(Layout, AnObjectThatTwoValuesShareStaysShared) {
  auto shared = std::make_shared<int>(1);
  Writer bytes;
  std::string layout = save_with_layout(bytes, encoding(shared, shared));
  std::shared_ptr<int> first;
  std::shared_ptr<int> second;
  Reader from(bytes.bytes());
  load_with_layout(from, layout, decoding(first, second));
  EXPECT_EQ(first, second);
  EXPECT_EQ(*second, 1);
}

TEST(Layout, ARefusalCannotBeCaught) {
  float number = 0;
  EXPECT_THAT(outcome(encoding(1), [&](Reader& from) { EXPECT_THROW(decode(from, number), DecodeError); }),
              HasSubstr("float32"));
}

TEST(Layout, EquivalentSpellingsAreAllowed) {
  EXPECT_EQ((load_as<std::pair<int, int>, Account>(1, 2, 3, 4)), "loaded");
  EXPECT_EQ((load_as<int, int, std::array<int, 2>>(Account(), std::pair(1, 2))), "loaded");
  EXPECT_EQ(load_as<Transfer>(Account(), Account()), "loaded");
  EXPECT_EQ((load_as<Account, Inserted>(Transfer())), "loaded");
  EXPECT_EQ((load_as<std::vector<Account>>(std::map<int, int>{{1, 2}})), "loaded");
  EXPECT_EQ((load_as<int, long>(State::open, std::chrono::seconds(1))), "loaded");
  std::size_t two = 2, one = 1;
  EXPECT_EQ((load_as<std::vector<std::vector<int>>, bool>(two, one, 1, std::vector{2, 3}, true)), "loaded");
  EXPECT_EQ((load_as<std::size_t, Inserted, Inserted>(std::vector<Account>(2))), "loaded");
  EXPECT_THAT(load_as<std::vector<int>>(two, 1, 2.0F), HasSubstr("float32"));
}

TEST(Layout, RawBytesAreSkipped) {
  auto save = [](Writer& to) {
    encode(to, std::size_t{3});
    to.append("abc", 3);
    encode(to, std::string("de"));
    encode(to, 1.5);
  };
  std::string text;
  std::size_t size = 0;
  char bytes[32];
  double number = 0;
  EXPECT_EQ(outcome(save, decoding(text, text, number)), "loaded");
  auto load_with = [&](std::size_t raw, auto& last) {
    return outcome(save, [&](Reader& from) {
      decode(from, size);
      from.read(bytes, raw);
      decode(from, last);
    });
  };
  EXPECT_EQ(load_with(13, number), "loaded");
  EXPECT_THAT(load_with(13, size), HasSubstr("float64"));
  EXPECT_THAT(load_with(14, number), HasSubstr("inside float64"));
  EXPECT_THAT(outcome(save, decoding(size, number)), HasSubstr("inside text"));
}

TEST(Layout, AReaderCanBeCopiedAndRewound) {
  int number = 0;
  double other = 0;
  EXPECT_EQ(outcome(encoding(1, 2.0),
                    [&](Reader& from) {
                      Reader start = from;
                      decode(from, number);
                      from = start;
                      decode(start, number);
                      decoding(number, other)(from);
                    }),
            "loaded");
}

TEST(Layout, LoopsTakeLittleSpace) {
  auto save = [](Writer& to) {
    for (int i = 0; i < 100'000; ++i) encoding(i, i, 'x')(to);
  };
  Writer bytes;
  EXPECT_LT(save_with_layout(bytes, save).size(), 200U);
  int number = 0;
  char letter = 0;
  bool flag = false;
  EXPECT_THAT(outcome(save,
                      [&](Reader& from) {
                        for (int i = 1; i < 100'000; ++i) decoding(number, number, letter)(from);
                        decoding(number, number, flag)(from);
                      }),
              HasSubstr("byte 899999 has int8"));
}

TEST(Layout, IrregularSequencesAreRestored) {
  auto each = [](auto pass) {
    std::mt19937 random(1);  // NOLINT(cert-msc51-cpp)
    int number = 0;
    std::string text;
    for (int i = 0; i < 20'000; ++i) random() % 4 == 0 ? pass(text) : pass(number);
  };
  EXPECT_EQ(outcome([&](Writer& to) { each([&](auto& value) { encode(to, value); }); },
                    [&](Reader& from) { each([&](auto& value) { decode(from, value); }); }),
            "loaded");
}

TEST(Layout, OnlyKnownVersionsAreRead) {
  float number = 0;
  EXPECT_EQ(outcome(encoding(1), decoding(number), [](std::string& layout) { layout.clear(); }), "loaded");
  EXPECT_THAT(outcome(encoding(1.0F), decoding(number), [](std::string& layout) { layout[0] = 2; }),
              HasSubstr("version 2"));
  EXPECT_THAT(outcome(encoding(1.0F), decoding(number), [](std::string& layout) { layout.pop_back(); }),
              HasSubstr("corrupt"));
}

}  // namespace troupe::layout_test
