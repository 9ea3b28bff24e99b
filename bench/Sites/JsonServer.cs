using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;

namespace RaftCluster.Bench.Sites;

/// <summary>A server that takes JSON over HTTP.</summary>
internal sealed class JsonServer(IPEndPoint address)
{
    /// <summary>The body of each row.</summary>
    public static readonly string Row = $$"""{"text":"{{ISitePair.Text}}"}""";

    private static readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false })
    {
        Timeout = TimeSpan.FromMinutes(10),
    };

    public string Url => $"http://{address}";

    /// <summary>Sends a request.</summary>
    /// <returns>The response; null when a GET finds nothing.</returns>
    /// <exception cref="IOException">It was rejected.</exception>
    public async Task<JsonElement?> SendAsync(string method, string path, string? body, CancellationToken stop)
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), Url + path)
        {
            Content = body is null ? null : new StringContent(body, null, "application/json"),
        };
        using var answer = await _http.SendAsync(request, stop);
        var text = await answer.Content.ReadAsStringAsync(stop);
        return answer.IsSuccessStatusCode ? JsonElement.Parse(text)
            : method == "GET" && answer.StatusCode == HttpStatusCode.NotFound ? null
            : throw new IOException($"{method} {path}: {text}");
    }

    /// <summary>Posts a thousand rows a request, two requests at a time.</summary>
    public Task ImportAsync(string path, string member, int rows, Func<string, string> item, CancellationToken stop) =>
        Parallel.ForEachAsync(
            Enumerable.Range(0, rows).Chunk(1000),
            new ParallelOptions { MaxDegreeOfParallelism = 2, CancellationToken = stop },
            async (keys, token) =>
                await SendAsync(
                    "POST",
                    path,
                    $$"""{"{{member}}":[{{string.Join(',', keys.Select(key => item($"imported-{key:d9}")))}}]}""",
                    token
                )
        );

    /// <summary>
    /// Puts rows under a path over bare sockets, since the generator shares the processors with the servers.
    /// </summary>
    /// <returns>How many were made.</returns>
    public async Task<long> LoadAsync(string path, int clients, TimeSpan duration, CancellationToken stop)
    {
        var begun = Stopwatch.GetTimestamp();
        return (await Task.WhenAll(Enumerable.Range(0, clients).Select(_ => PutAsync()))).Sum();

        async Task<long> PutAsync()
        {
            using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
            await socket.ConnectAsync(address, stop);
            var (answer, made) = (new byte[8192], 0L);
            for (; Stopwatch.GetElapsedTime(begun) < duration; made++)
            {
                var request =
                    $"PUT {path}{Random.Shared.NextInt64()} HTTP/1.1\r\nHost: {address}\r\n"
                    + $"Content-Type: application/json\r\nContent-Length: {Row.Length}\r\n\r\n{Row}";
                _ = await socket.SendAsync(Encoding.ASCII.GetBytes(request), stop);
                var length = 0;
                while (!answer.AsSpan(0, length).Contains((byte)'}'))
                {
                    length += await socket.ReceiveAsync(answer.AsMemory(length), stop) is > 0 and var read
                        ? read
                        : throw new IOException($"{address} closed a connection");
                }

                if (!answer.AsSpan().StartsWith("HTTP/1.1 201"u8))
                {
                    throw new IOException($"a write was answered with {Encoding.UTF8.GetString(answer, 0, length)}");
                }
            }

            return made;
        }
    }
}
