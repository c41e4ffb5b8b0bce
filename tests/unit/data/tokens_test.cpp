// Tokens, and rows of them.
#include <gtest/gtest.h>

#include <random>

#include "actors/data/curate/digest_set.h"
#include "actors/data/rows/packer.h"
#include "actors/data/rows/rows_file.h"
#include "actors/data/run/pace.h"
#include "actors/data/tokens/alphabet.h"
#include "actors/data/tokens/pattern.h"
#include "actors/data/tokens/tokenizer_config.h"
#include "troupe/errors.h"
#include "troupe/tokeniser.h"

namespace troupe::data {
namespace {

Tokeniser learnt(std::uint32_t size = 300) {
  TokeniserLearner learner;
  learner.add("the cat and the dog and the bird saw the other cat");
  return learner.learn(size);
}

TEST(DataTokens, ManyTextsAtOnceAreAsEachAlone) {
  Tokeniser tokenizer = learnt();
  std::mt19937 random(1);
  for (const char* word : {" the", "\u00fc", "\xFF"}) {
    std::string texts;  // with more tokens than are remembered
    while (texts.size() < 800'000)
      texts += word + std::to_string(random()) + std::string(random() % 400 < 8 ? random() % 70 : 0, 'e');
    std::vector<std::uint64_t> ends, expected_ends;
    std::vector<Token> found = {7}, expected = {7};
    for (std::size_t at = 0; at < texts.size(); at = ends.back()) {
      ends.push_back(std::min<std::size_t>(at + random() % 100, texts.size()));
      tokenizer.encode(std::string_view(texts).substr(at, ends.back() - at), expected);
      expected_ends.push_back(expected.size());
    }
    tokenizer.encode(texts, ends, found);
    EXPECT_TRUE(found == expected && ends == expected_ends);
    EXPECT_TRUE(tokenizer.decode(std::span(found).subspan(1)) == texts);
    EXPECT_THROW(tokenizer.encode("short", ends, found), InvalidArgument);
  }
}

TEST(DataTokens, WordsOfAsciiAreThoseOfTheExpression) {
  Pattern quick{std::string(kWords)}, plain("(?:" + std::string(kWords) + ")");
  const std::vector<std::string> often = {" ", " ", "\n",     "'",      "s",      "re",
                                          "l", "7", "\u00fc", "\u00a0", "\u0663", "\u2014"};
  std::mt19937 random(1);
  for (int i = 0; i < 20'000; ++i) {
    std::string text;
    bool is_long = i % 2 == 0;  // and has few hard bytes, so that words lie across windows
    while (random() % (is_long ? 100 : 10) > 0)
      text += random() % 4 > 0 ? often[random() % (is_long ? 3 : often.size())]
                               : std::string(1, static_cast<char>(random() % 128));
    std::vector<std::string_view> found, expected;
    quick.cut(text, [&](std::string_view word, bool) { found.push_back(word); });
    plain.cut(text, [&](std::string_view word, bool) { expected.push_back(word); });
    ASSERT_EQ(found, expected);
  }
}

TEST(DataPace, ReadersComeWhileTheyAreTheSlowestAndGoAgain) {
  Pace pace;
  for (int i = 0; i < 20; ++i) pace.took_part(true, 8);
  EXPECT_EQ(pace.readers(), 8U);
  pace.took_part(false, 6);  // a node has gone
  EXPECT_EQ(pace.readers(), 6U);
  for (int i = 0; i < 1000; ++i) pace.took_part(false, 6);
  EXPECT_EQ(pace.readers(), 1U);
}

TEST(DataTokens, AnyBytesComeBack) {
  Tokeniser tokenizer = learnt();
  std::mt19937 random(1);
  std::string bytes;
  for (int i = 0; i < 5000; ++i) bytes += static_cast<char>(random());
  for (const std::string& text : {bytes, std::string("the gr\u00fcne cat\n\n  \U0001F408"), std::string()}) {
    auto tokens = tokenizer.encode(text);
    EXPECT_EQ(tokenizer.decode(tokens), text);
  }
  EXPECT_EQ(bytes_of(written(bytes)), bytes);
  EXPECT_THROW(tokenizer.decode(std::vector<Token>{tokenizer.size()}), InvalidArgument);
}

TEST(DataTokens, WhatComesOftenIsOneToken) {
  Tokeniser tokenizer = learnt();
  EXPECT_EQ(tokenizer.encode(" the").size(), 1U);
  EXPECT_EQ(tokenizer.encode(" the"), std::vector<Token>{*tokenizer.find(" the")});
  EXPECT_EQ(learnt(257).size(), 257U);
  EXPECT_EQ(learnt().json(), learnt().json());
  EXPECT_THROW(learnt(256), InvalidArgument);
}

TEST(DataTokens, TextIsNoSpecialToken) {
  Tokeniser tokenizer = learnt();
  auto tokens = tokenizer.encode("<|endoftext|>");
  EXPECT_EQ(std::count(tokens.begin(), tokens.end(), tokenizer.end()), 0);
  EXPECT_EQ(tokenizer.decode(tokens), "<|endoftext|>");
}

TEST(DataTokens, AWordOfAnyLengthEnds) {
  Tokeniser tokenizer = learnt();
  std::string word(1 << 20, 'e');
  EXPECT_EQ(tokenizer.decode(tokenizer.encode(word)), word);
}

TEST(DataTokens, RefusesWhatItDoesNotKnowByName) {
  auto why = [](const std::string& json) -> std::string {
    try {
      (void)Tokeniser::parse(json);
    } catch (const InvalidArgument& wrong) {
      return wrong.what();
    }
    return "";
  };
  EXPECT_NE(why("{}").find("tokenizer.json"), std::string::npos);
  EXPECT_NE(why(R"({"model": {"type": "WordPiece", "vocab": {}}})").find("WordPiece"), std::string::npos);
  std::string json = learnt().json();
  json.replace(json.find("\"normalizer\": null"), 18, "\"normalizer\": {\"type\": \"Lowercase\"}");
  EXPECT_NE(why(json).find("Lowercase"), std::string::npos);
}

TEST(DataTokens, AnAddedTokenIdIsNotTruncatedTo32Bits) {
  std::string json = learnt().json();
  ASSERT_NO_THROW(read_config(json));
  json.replace(json.find("\"id\": 0"), 7, "\"id\": 4294967296");
  EXPECT_THROW(read_config(json), InvalidArgument);
}

TEST(DataTokens, AnExpressionCannotMatchPartOfACharacter) { EXPECT_THROW(Pattern("\\C"), InvalidArgument); }

TEST(DataTokens, CharactersAreWholeWhenTheyAreGiven) {
  TokenReader reader(learnt());
  std::string text = "\U0001F408!", out;
  for (Token token : learnt().encode(text)) {
    std::string piece = reader.add(token);
    EXPECT_TRUE(piece.empty() || piece == "!" || piece == "\U0001F408");
    out += piece;
  }
  EXPECT_EQ(out, text);
}

TEST(DataRows, PackedTextsGoOnAndPaddedOnesDoNot) {
  std::vector<Token> one{1, 2, 3}, two{4};
  Packer packs(3, 0, false), pads(3, 0, true);
  for (Packer* packer : {&packs, &pads}) {
    packer->add(one);
    packer->add(two);
    packer->finish();
  }
  RowList packed = packs.take(), padded = pads.take();
  EXPECT_EQ(packed.tokens, (std::vector<Token>{1, 2, 3, 0, 4, 0}));
  EXPECT_EQ(packed.used, (std::vector<std::uint32_t>{3, 3}));
  EXPECT_EQ(padded.tokens, (std::vector<Token>{1, 2, 3, 0, 0, 0, 4, 0, 0}));
  EXPECT_EQ(padded.used, (std::vector<std::uint32_t>{3, 1, 2}));
}

TEST(DataRows, AFileHasThem) {
  for (std::uint32_t below : {1000U, 100'000U}) {
    RowsWriter writer(3, below);
    writer.add({3, {1, 2, 3, below - 1, 0, 0}, {3, 1}});
    writer.finish();
    RowsFile file(writer.path());
    ASSERT_EQ(file.rows(), 2U);
    RowList row{3, {}, {}};
    file.add(1, row);
    EXPECT_EQ(row.tokens, (std::vector<Token>{below - 1, 0, 0}));
    EXPECT_EQ(row.used, std::vector<std::uint32_t>{1});
    EXPECT_THROW(file.add(2, row), InvalidArgument);
  }
  EXPECT_THROW(RowsFile("/proc/self/exe"), InvalidArgument);
}

TEST(DataCurate, ASetKnowsWhatItHasSeen) {
  DigestSet set;
  std::mt19937_64 random(1);
  std::vector<DigestSet::Digest> all;
  all.reserve(100'000);
  for (int i = 0; i < 100'000; ++i) all.push_back({random(), random()});
  for (auto& one : all) EXPECT_TRUE(set.add(one));
  for (auto& one : all) EXPECT_FALSE(set.add(one));
  EXPECT_EQ(set.size(), all.size());
}

}  // namespace
}  // namespace troupe::data
