// Measures the speed of tokenization, alone and in the pipeline from files to batches.
// tools/bench/versus_data supplies the text, and measures other systems with it.
#include <sys/resource.h>
#include <troupe/data.h>

#include <cmath>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <random>
#include <sstream>
#include <thread>

#include "tools/bench/harness.h"

namespace troupe::bench {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kText = 32 << 20, kPiece = 1 << 16, kAll = 1'000'000'000;
constexpr double kMiB = 1 << 20;

// Returns lines of synthetic words, in which frequent words are short.
std::string synthetic_text(std::size_t size) {
  std::mt19937 random(1);
  std::vector<std::string> words(30'000);
  for (std::size_t i = 0; i < words.size(); ++i)
    for (std::size_t left = 2 + static_cast<std::size_t>(std::log2(i + 1)) / 2 + random() % 3; left > 0;
         --left)
      words[i] += static_cast<char>('a' + random() % 26);
  std::string out;
  while (out.size() < size) {
    double chance = static_cast<double>(random()) / 0x1p32;
    out += words[static_cast<std::size_t>(std::pow(static_cast<double>(words.size()), chance)) - 1];
    out += random() % 12 == 0 ? ".\n" : " ";
  }
  return out;
}

// The text as files, and a tokenizer that was trained on it.
struct Workplace {
  Workplace() : directory(fs::temp_directory_path() / ("troupe-bench-data-" + std::to_string(::getpid()))) {
    const char* named = std::getenv("TROUPE_BENCH_TEXT");
    std::ostringstream read;
    if (named != nullptr) read << std::ifstream(named).rdbuf();
    text = named != nullptr ? read.str() : synthetic_text(kText);
    const char* known = std::getenv("TROUPE_BENCH_TOKENISER");
    data::TokenizerTrainer learner;
    if (known == nullptr) learner.add(std::string_view(text).substr(0, 4 << 20));
    tokenizer.emplace(known != nullptr ? data::Tokenizer::load(known) : learner.train(8000));
    fs::create_directories(directory);
    std::ofstream(directory / "0.txt") << text;
    for (; !text.empty() && files * text.size() < kAll; ++files)
      fs::create_hard_link(directory / "0.txt", directory / (std::to_string(files) + ".txt"));
  }
  ~Workplace() {
    std::error_code none;
    fs::remove_all(directory, none);
  }
  Workplace(const Workplace&) = delete;
  Workplace& operator=(const Workplace&) = delete;

  fs::path directory;
  std::string text;
  std::size_t files = 1;
  std::optional<data::Tokenizer> tokenizer;
};
const Workplace& place() {
  static const Workplace made;
  return made;
}

double tokenize() {
  const std::string& text = place().text;
  auto encode = [](std::string_view half) {  // In chunks, as the other system receives it.
    for (std::size_t at = 0; at < half.size(); at += kPiece)
      (void)place().tokenizer->encode(half.substr(at, kPiece));
  };
  double begin = seconds_now();
  std::thread other(encode, std::string_view(text).substr(0, text.size() / 2));
  encode(std::string_view(text).substr(text.size() / 2));
  other.join();
  return static_cast<double>(text.size()) / kMiB / (seconds_now() - begin);
}

std::string clean(const std::string& text) { return text.substr(text.find_first_not_of(' ')); }
bool is_good(const std::string& text) { return text.size() >= 20; }

double pipeline() {
  double begin = seconds_now(), batches = 0;
  auto texts = data::read(place().directory.string()).map<&clean>().filter<&is_good>();
  for (const data::Batch& batch : texts.tokenize(*place().tokenizer).pack(512).batch(32))
    batches += static_cast<double>(batch.tokens.size(0)) / 32;
  double all = static_cast<double>(place().text.size() * place().files) / kMiB;
  return batches > 0 ? all / (seconds_now() - begin) : 0;
}

// Returns the memory use of the driver, through which all batches pass.
double memory() {
  (void)pipeline();
  rusage used{};
  ::getrusage(RUSAGE_SELF, &used);
  return static_cast<double>(used.ru_maxrss) / 1024;
}

}  // namespace

std::vector<Case> data_cases() {
  return {
      {"data_tokenise", "MiB/s", "tokenizer throughput on two threads", tokenize, nullptr, nullptr, false},
      {"data_pipeline", "MiB/s", "read, clean, filter, tokenize and pack files into batches", pipeline},
      {"data_memory", "MiB", "peak driver memory in data_pipeline, including the input text", memory}};
}

}  // namespace troupe::bench
