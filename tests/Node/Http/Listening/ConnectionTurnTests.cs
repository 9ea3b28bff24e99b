using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Http.Listening;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Tests.Node.Http.Listening;

public sealed class ConnectionTurnTests
{
    private const int RequestsOfEach = 100;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Connections_with_requests_ready_take_turns_and_keep_their_order()
    {
        // There are far more connections than threads, so some always wait.
        var connections = 4 * (ThreadPool.ThreadCount + Environment.ProcessorCount);
        var allArrived = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var lastOnThread = new ThreadLocal<string>();
        var (arrived, turns) = (0, 0);
        var address = new IPEndPoint(IPAddress.Loopback, FreePorts.Find(1)[0]);
        var slots = new NodeConnections(
            ConnectionLimits.OfProcess(null),
            NullLoggerFactory.Instance,
            TimeProvider.System
        ).Http;
        using var listener = await ApiListener.StartAsync(
            address,
            HandleAsync,
            NullLoggerFactory.Instance,
            TimeProvider.System,
            slots
        );

        await Task.WhenAll(Enumerable.Range(0, connections).Select(_ => PipelineAsync(address)));

        // A connection that keeps its thread has one turn for all its requests. The most is rarely reached, because a
        // connection yields only while work waits, and a pool that other tests have enlarged has idle threads.
        Assert.InRange(turns, connections * 3, connections * RequestsOfEach);

        async Task HandleAsync(HttpContext http, bool lacksSlot)
        {
            if (http.Request.Path == "/0")
            {
                if (Interlocked.Increment(ref arrived) == connections)
                {
                    allArrived.SetResult();
                }

                await allArrived.Task;
            }

            Interlocked.Add(ref turns, lastOnThread.Value == http.Connection.Id ? 0 : 1);
            lastOnThread.Value = http.Connection.Id;
            http.Response.Headers.Location = http.Request.Path.Value;
        }
    }

    /// <summary>Sends all requests at once, and checks the order of the responses.</summary>
    private static async Task PipelineAsync(IPEndPoint address)
    {
        var paths = Enumerable.Range(0, RequestsOfEach).Select(at => $"/{at}").ToList();
        using var client = new TcpClient();
        await client.ConnectAsync(address, Stop);
        var requests = string.Concat(paths.Select(path => $"GET {path} HTTP/1.1\r\nHost: a\r\n\r\n"));
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(requests), Stop);
        using var responses = new StreamReader(client.GetStream());
        foreach (var path in paths)
        {
            string? line;
            do
            {
                line = await responses.ReadLineAsync(Stop);
            } while (line?.StartsWith("Location", StringComparison.Ordinal) == false);

            Assert.Equal($"Location: {path}", line);
        }
    }
}
