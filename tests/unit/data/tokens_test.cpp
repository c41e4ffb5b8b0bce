// Tokenizers and rows of tokens.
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
#include "troupe/tokenizer.h"

namespace troupe::data {
namespace {

Tokenizer trained(std::uint32_t size = 300) {
  TokenizerTrainer learner;
  learner.add("the cat and the dog and the bird saw the other cat");
  return learner.train(size);
}

TEST(DataTokens, BatchEncodingMatchesSingleEncoding) {
  Tokenizer tokenizer = trained();
  std::mt19937 random(1);
  for (const char* word : {" the", "\u00fc", "\xFF"}) {
    std::string texts;  // It has more tokens than the cache holds.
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

TEST(DataTokens, TheAsciiFastPathMatchesTheRegex) {
  Pattern quick{std::string(kWords)}, plain("(?:" + std::string(kWords) + ")");
  const std::vector<std::string> often = {" ", " ", "\n",     "'",      "s",      "re",
                                          "l", "7", "\u00fc", "\u00a0", "\u0663", "\u2014"};
  std::mt19937 random(1);
  for (int i = 0; i < 20'000; ++i) {
    std::string text;
    bool is_long = i % 2 == 0;  // Long texts have few special bytes, so that words span windows.
    while (random() % (is_long ? 100 : 10) > 0)
      text += random() % 4 > 0 ? often[random() % (is_long ? 3 : often.size())]
                               : std::string(1, static_cast<char>(random() % 128));
    std::vector<std::string_view> found, expected;
    quick.cut(text, [&](std::string_view word, bool) { found.push_back(word); });
    plain.cut(text, [&](std::string_view word, bool) { expected.push_back(word); });
    ASSERT_EQ(found, expected);
  }
}

TEST(DataPace, AddsReadersWhileTheyAreTheBottleneckAndRemovesThemLater) {
  Pace pace;
  for (int i = 0; i < 20; ++i) pace.took_part(true, 8);
  EXPECT_EQ(pace.readers(), 8U);
  pace.took_part(false, 6);  // A node has left.
  EXPECT_EQ(pace.readers(), 6U);
  for (int i = 0; i < 1000; ++i) pace.took_part(false, 6);
  EXPECT_EQ(pace.readers(), 1U);
}

TEST(DataTokens, ArbitraryBytesRoundTrip) {
  Tokenizer tokenizer = trained();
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

TEST(DataTokens, AFrequentSequenceBecomesOneToken) {
  Tokenizer tokenizer = trained();
  EXPECT_EQ(tokenizer.encode(" the").size(), 1U);
  EXPECT_EQ(tokenizer.encode(" the"), std::vector<Token>{*tokenizer.find(" the")});
  EXPECT_EQ(trained(257).size(), 257U);
  EXPECT_EQ(trained().json(), trained().json());
  EXPECT_THROW(trained(256), InvalidArgument);
}

TEST(DataTokens, TextDoesNotEncodeToSpecialTokens) {
  Tokenizer tokenizer = trained();
  auto tokens = tokenizer.encode("<|endoftext|>");
  EXPECT_EQ(std::count(tokens.begin(), tokens.end(), tokenizer.eos_id()), 0);
  EXPECT_EQ(tokenizer.decode(tokens), "<|endoftext|>");
}

TEST(DataTokens, AVeryLongWordRoundTrips) {
  Tokenizer tokenizer = trained();
  std::string word(1 << 20, 'e');
  EXPECT_EQ(tokenizer.decode(tokenizer.encode(word)), word);
}

TEST(DataTokens, UnsupportedFeaturesAreRejectedByName) {
  auto why = [](const std::string& json) -> std::string {
    try {
      (void)Tokenizer::parse(json);
    } catch (const InvalidArgument& wrong) {
      return wrong.what();
    }
    return "";
  };
  EXPECT_NE(why("{}").find("tokenizer.json"), std::string::npos);
  EXPECT_NE(why(R"({"model": {"type": "WordPiece", "vocab": {}}})").find("WordPiece"), std::string::npos);
  std::string json = trained().json();
  json.replace(json.find("\"normalizer\": null"), 18, "\"normalizer\": {\"type\": \"Lowercase\"}");
  EXPECT_NE(why(json).find("Lowercase"), std::string::npos);
}

TEST(DataTokens, AnAddedTokenIdIsNotTruncatedTo32Bits) {
  std::string json = trained().json();
  ASSERT_NO_THROW(read_config(json));
  json.replace(json.find("\"id\": 0"), 7, "\"id\": 4294967296");
  EXPECT_THROW(read_config(json), InvalidArgument);
}

TEST(DataTokens, AnExpressionCannotMatchPartOfACharacter) { EXPECT_THROW(Pattern("\\C"), InvalidArgument); }

TEST(DataTokens, StreamingDecodesOnlyCompleteCharacters) {
  TokenReader reader(trained());
  std::string text = "\U0001F408!", out;
  for (Token token : trained().encode(text)) {
    std::string piece = reader.add(token);
    EXPECT_TRUE(piece.empty() || piece == "!" || piece == "\U0001F408");
    out += piece;
  }
  EXPECT_EQ(out, text);
}

TEST(DataRows, OnlyPackedTextsShareRows) {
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

TEST(DataRows, RowsRoundTripThroughAFile) {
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

TEST(DataCurate, ASetRecognizesDuplicates) {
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
