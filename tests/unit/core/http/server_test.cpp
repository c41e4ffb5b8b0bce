#include "core/http/server.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <thread>

#include "core/http/compression.h"
#include "tests/unit/core/http/client.h"

namespace troupe {
namespace {

using namespace std::chrono_literals;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::StartsWith;

// Responds with a description of the request.
void echo(const HttpRequest& request, HttpReply reply) {
  std::string text(request.method());
  ((text += ' ') += request.path()) += '?';
  ((text += request.query()) += ' ') += request.body();
  reply.send(200, text, "text/plain");
}

std::unique_ptr<HttpServer> serve(HttpHandler handler, HttpOptions options = {}) {
  auto server = HttpServer::start(std::move(options), std::move(handler));
  EXPECT_TRUE(server) << server.error().message;
  return std::move(*server);
}

std::string post(const std::string& body, const std::string& fields = "") {
  return "POST /a%20b?c=d HTTP/1.1\r\nHost: x\r\nContent-Length: " + std::to_string(body.size()) + "\r\n" +
         fields + "\r\n" + body;
}

TEST(HttpServer, ServesConsecutiveRequests) {
  auto server = serve(echo);
  RawClient client(server->port());
  for (const char* body : {"one", "", "three"}) {
    client.send(post(body));
    std::string answer = client.read_answer();
    EXPECT_THAT(answer, StartsWith("HTTP/1.1 200 OK\r\n"));
    EXPECT_THAT(answer, EndsWith("\r\n\r\nPOST /a%20b?c=d " + std::string(body)));
  }
}

TEST(HttpServer, AcceptsAbsoluteTargetsAndKeywordsInAnyCase) {
  auto server = serve(echo, {.key = "secret"});
  RawClient client(server->port());
  client.send("GET HTTP://host:80/a?b HTTP/1.1\r\nAuthorization: bearer secret\r\n\r\n");
  EXPECT_THAT(client.read_answer(), EndsWith("GET /a?b "));
  client.send("GET http://host HTTP/1.1\r\nAuthorization: BEARER secret\r\n\r\n");
  EXPECT_THAT(client.read_answer(), EndsWith("GET /? "));
  client.send("POST / HTTP/1.1\r\nExpect: 100-Continue\r\nContent-Length: 1\r\n\r\n");
  EXPECT_THAT(client.read_answer(), StartsWith("HTTP/1.1 100 "));
}

TEST(HttpServer, AddedHeadersBelongToOneResponse) {
  auto server = serve([](const HttpRequest& request, HttpReply reply) {
    for (const auto& [name, value] : request.headers()) reply.add_header(name, value);
    reply.send(200, std::string(2000, 'x'));
  });
  RawClient client(server->port());
  client.send("GET / HTTP/1.1\r\nContent-Encoding: identity\r\nAccept-Encoding: gzip\r\n\r\n");
  EXPECT_THAT(client.read_answer(),
              HasSubstr("\r\nContent-Encoding: identity\r\nAccept-Encoding: gzip\r\n\r\nxxx"));
  client.send("GET / HTTP/1.1\r\n\r\n");
  EXPECT_THAT(client.read_answer(), ::testing::Not(HasSubstr("Encoding")));
}

TEST(HttpServer, RequestsMayArriveAtOnceOrByteByByte) {
  auto server = serve(echo);
  RawClient client(server->port());
  client.send(post("one") + post("two") + "GET / HTTP/1.1\r\n\r\n");
  EXPECT_THAT(client.read_answer(), EndsWith("one"));
  EXPECT_THAT(client.read_answer(), EndsWith("two"));
  EXPECT_THAT(client.read_answer(), EndsWith("GET /? "));
  for (char c : post("slow")) client.send({&c, 1});
  EXPECT_THAT(client.read_answer(), EndsWith("slow"));
}

TEST(HttpServer, AcceptsChunkedAndCompressedBodies) {
  auto server = serve(echo);
  RawClient client(server->port());
  client.send("POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n4;x=y\r\ndefg\r\n0\r\n\r\n");
  EXPECT_THAT(client.read_answer(), EndsWith("abcdefg"));
  std::string text(100'000, 'x');
  for (const char* encoding : {"gzip", "deflate"}) {
    std::string packed = compress(text, encoding);
    EXPECT_LT(packed.size(), 1000u);
    client.send(post(packed, "content-encoding: " + std::string(encoding) + "\r\n"));
    EXPECT_THAT(client.read_answer(), EndsWith(" " + text));
  }
}

TEST(HttpServer, CompressesLongResponsesOnRequest) {
  auto server = serve([](const HttpRequest&, HttpReply reply) { reply.send(200, std::string(10'000, 'y')); });
  RawClient client(server->port());
  client.send("GET / HTTP/1.1\r\nAccept-Encoding: br, gzip\r\n\r\n");
  std::string answer = client.read_answer();
  EXPECT_THAT(answer, HasSubstr("\r\nContent-Encoding: gzip\r\n"));
  auto plain = decompress(std::string_view(answer).substr(answer.find("\r\n\r\n") + 4), "gzip", 1 << 20);
  ASSERT_TRUE(plain);
  EXPECT_EQ(*plain, std::string(10'000, 'y'));
  client.send("GET / HTTP/1.1\r\nAccept-Encoding: gzip;q=0\r\n\r\n");
  EXPECT_THAT(client.read_answer(), EndsWith("yyyy"));
}

TEST(HttpServer, SendsAllLongResponsesToPipelinedRequests) {
  auto server =
      serve([](const HttpRequest&, HttpReply reply) { reply.send(200, std::string(300'000, 'x')); });
  RawClient client(server->port());
  std::string all;
  for (int i = 0; i < 20; ++i) all += "GET / HTTP/1.1\r\n\r\n";
  client.send(all);
  for (int i = 0; i < 20; ++i) EXPECT_GT(client.read_answer().size(), 300'000U) << i;
}

TEST(HttpServer, RejectsMalformedRequests) {
  HttpOptions options;
  options.limits = {4096, 10'000};
  auto server = serve(echo, options);
  const std::pair<std::string, const char*> cases[] = {
      {"nonsense\r\n\r\n", "400"},
      {"GET / HTTP/3.0\r\n\r\n", "505"},
      {"GET / HTTP/1.1\r\nno colon\r\n\r\n", "400"},
      {"GET / HTTP/1.1\r\nX: " + std::string(5000, 'x') + "\r\n\r\n", "431"},
      {post(std::string(10'001, 'x')), "413"},
      {"POST / HTTP/1.1\r\nContent-Length: 18446744073709551616\r\n\r\n", "400"},
      {"POST / HTTP/1.1\r\nContent-Length: -1\r\n\r\n", "400"},
      {"POST / HTTP/1.1\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "400"},
      {"POST / HTTP/1.1\r\nContent-Length: 3\r\nContent-Length: 4\r\n\r\nabcd", "400"},
      {"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n", "400"},
      {post("abc", "Content-Encoding: br\r\n"), "415"},
      {post("abc", "Content-Encoding: gzip\r\n"), "400"},
      {post(compress(std::string(20'000, 'x'), "gzip"), "Content-Encoding: gzip\r\n"), "413"},
  };
  for (const auto& [request, status] : cases) {
    RawClient client(server->port());
    client.send(request);
    std::string answer = client.read_all();  // The server cannot find the next request, so it closes.
    EXPECT_THAT(answer, StartsWith("HTTP/1.1 " + std::string(status))) << request.substr(0, 100);
    EXPECT_THAT(answer, HasSubstr("{\"error\":\""));
  }
  RawClient client(server->port());
  client.send(post("fine"));
  EXPECT_THAT(client.read_answer(), EndsWith("fine"));
}

TEST(HttpServer, Sends100Continue) {
  auto server = serve(echo);
  RawClient client(server->port());
  client.send("POST / HTTP/1.1\r\nContent-Length: 3\r\nExpect: 100-continue\r\n\r\n");
  EXPECT_EQ(client.read_until("\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
  client.send("abc");
  EXPECT_THAT(client.read_answer(), EndsWith("abc"));
}

TEST(HttpServer, HonorsTheConnectionHeader) {
  auto server = serve(echo);
  for (const char* request : {"GET / HTTP/1.0\r\n\r\n", "GET / HTTP/1.1\r\nConnection: close\r\n\r\n"}) {
    RawClient client(server->port());
    client.send(request);
    EXPECT_THAT(client.read_all(), HasSubstr("\r\nConnection: close\r\n"));
  }
  RawClient client(server->port());
  for (int i = 0; i < 2; ++i) {  // ApacheBench sends such requests.
    client.send("GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n");
    EXPECT_THAT(client.read_answer(), HasSubstr("\r\nConnection: keep-alive\r\n"));
  }
  RawClient half(server->port());
  half.send(post("half"));
  half.end_sending();
  EXPECT_THAT(half.read_all(), EndsWith("half"));
}

TEST(HttpServer, ResponsesMayBeSentLaterAndFromOtherThreads) {
  std::vector<std::jthread> threads;
  auto server = serve([&](const HttpRequest& request, HttpReply reply) {
    threads.emplace_back([&request, reply = std::move(reply)]() mutable {
      std::this_thread::sleep_for(1ms);
      reply.send(200, request.body());
    });
  });
  RawClient client(server->port());
  client.send(post("one") + post("two"));
  EXPECT_THAT(client.read_answer(), EndsWith("one"));
  EXPECT_THAT(client.read_answer(), EndsWith("two"));
}

TEST(HttpServer, ARequestWithoutAResponseFails) {
  auto server = serve([](const HttpRequest&, const HttpReply&) {});
  RawClient client(server->port());
  client.send("GET / HTTP/1.1\r\n\r\n");
  EXPECT_THAT(client.read_answer(), StartsWith("HTTP/1.1 500 "));
}

TEST(HttpServer, StreamsWithBackpressure) {
  constexpr int kParts = 300;
  std::atomic<int> written{0};
  std::jthread writer;
  auto server = serve([&](const HttpRequest&, HttpReply reply) {
    writer = std::jthread([&, stream = reply.stream("text/plain")]() mutable {
      for (int i = 0; i < kParts && stream.write(std::string(100'000, 'z')); ++i) ++written;
    });
  });
  RawClient client(server->port());
  client.send("GET / HTTP/1.1\r\n\r\n");
  EXPECT_THAT(client.read_until("\r\n\r\n"), HasSubstr("Transfer-Encoding: chunked"));
  int before = -1;
  while (std::exchange(before, written.load()) != written) std::this_thread::sleep_for(200ms);
  EXPECT_LT(written, kParts);  // the client reads nothing
  std::string all = client.read_until("\r\n0\r\n\r\n");
  EXPECT_EQ(std::count(all.begin(), all.end(), 'z'), kParts * 100'000);
}

TEST(HttpServer, WritersAreNotifiedOfADisconnect) {
  std::promise<bool> went_on;
  std::jthread writer;
  auto server = serve([&](const HttpRequest&, HttpReply reply) {
    writer = std::jthread([&, stream = reply.stream()]() mutable {
      while (stream.write("data: 1\n\n")) std::this_thread::sleep_for(1ms);
      went_on.set_value(false);
    });
  });
  {
    RawClient client(server->port());
    client.send("GET / HTTP/1.1\r\n\r\n");
    client.read_until("data: 1\n\n");
  }
  EXPECT_FALSE(went_on.get_future().get());
}

TEST(HttpServer, AResponseAfterShutdownKeepsNothingAlive) {
  for (bool is_in_burst : {false, true}) {
    auto held = std::make_shared<int>();
    std::weak_ptr<int> handler_state = held;
    std::promise<HttpReply> kept;
    auto server = serve([&, held = std::move(held)](const HttpRequest&, HttpReply reply) {
      kept.set_value(std::move(reply));
    });
    RawClient client(server->port());
    client.send("GET / HTTP/1.1\r\n\r\n");
    {
      HttpReply reply = kept.get_future().get();
      std::optional<HttpBurst> burst;
      if (is_in_burst) {
        burst.emplace();
        reply.send(200, "late");
      }
      server.reset();
      if (!is_in_burst) reply.stream().write("late");
    }
    EXPECT_TRUE(handler_state.expired()) << "in a burst: " << is_in_burst;
  }
}

TEST(HttpServer, RequiresItsKey) {
  HttpOptions options;
  options.key = "secret";
  auto server = serve(echo, options);
  RawClient client(server->port());
  for (const char* wrong : {"", "Authorization: Bearer secre\r\n", "Authorization: Bearer secrets\r\n",
                            "Authorization: Basic secret\r\n"}) {
    client.send(post("x", wrong));
    EXPECT_THAT(client.read_answer(), StartsWith("HTTP/1.1 401 "));
  }
  client.send(post("x", "authorization: Bearer secret\r\n"));
  EXPECT_THAT(client.read_answer(), StartsWith("HTTP/1.1 200 "));
}

TEST(HttpServer, OnlySlowClientsTimeOut) {
  HttpOptions options;
  options.patience = 1s;
  options.idle = 1s;
  auto server = serve(echo, options);
  RawClient slow(server->port()), idle(server->port());
  slow.send("GET / HTTP/1.1\r\nX:");
  EXPECT_THAT(slow.read_all(), StartsWith("HTTP/1.1 408 "));
  EXPECT_EQ(idle.read_all(), "");
}

TEST(HttpServer, RejectsClientsAboveTheLimit) {
  HttpOptions options;
  options.connections = 1;
  auto server = serve(echo, options);
  RawClient first(server->port());
  first.send(post("x"));
  first.read_answer();
  RawClient second(server->port());
  EXPECT_THAT(second.read_all(), StartsWith("HTTP/1.1 503 "));
}

TEST(HttpServer, DrainingCompletesReceivedRequests) {
  std::promise<void> begun;
  std::vector<HttpReply> kept;
  auto server = serve([&](const HttpRequest&, HttpReply reply) {
    kept.push_back(std::move(reply));
    begun.set_value();
  });
  RawClient busy(server->port()), idle(server->port());
  busy.send(post("x"));
  begun.get_future().wait();
  std::jthread draining([&] { server->drain(60s); });
  EXPECT_EQ(idle.read_all(), "");
  kept[0].send(200, "last");
  EXPECT_THAT(busy.read_all(), EndsWith("last"));
}

TEST(HttpServer, ReportsAPortThatIsInUse) {
  auto server = serve(echo);
  auto second = HttpServer::start({.port = server->port()}, echo);
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().kind, ErrorKind::already_exists);
}

}  // namespace
}  // namespace troupe
