using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Http.Listening;
using RaftCluster.Node.Platform.Connections;
using RaftCluster.Tests.Node.Platform.Budgets;

namespace RaftCluster.Tests.Node.Http.Listening;

[Collection(QuietCollection.Name)]
public sealed class ConnectionTurnTests
{
    private const int Connections = 8;
    private const int RequestsOfEach = 100;

    /// <summary>Far more than the pool has threads, so that some always wait.</summary>
    private const int OtherTasks = 2_000;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Connections_with_requests_ready_take_turns_and_keep_their_order()
    {
        using var lastOnThread = new ThreadLocal<string?>();
        using var served = new CancellationTokenSource();
        var turns = 0;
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

        // A connection yields only while work waits. The connections alone don't ensure that: each may find an idle thread.
        var otherWork = Task.WhenAll(Enumerable.Range(0, OtherTasks).Select(_ => Task.Run(WorkAsync, Stop)));
        try
        {
            await Task.WhenAll(Enumerable.Range(0, Connections).Select(_ => PipelineAsync(address)));
        }
        finally
        {
            await served.CancelAsync();
            await otherWork;
        }

        // A turn has two requests. A connection that kept its thread would have one turn for all of them.
        Assert.InRange(turns, Connections * RequestsOfEach / 4, Connections * RequestsOfEach);

        async Task WorkAsync()
        {
            while (!served.IsCancellationRequested)
            {
                lastOnThread.Value = null;
                await Task.Yield();
            }
        }

        Task HandleAsync(HttpContext http, bool lacksSlot)
        {
            Interlocked.Add(ref turns, lastOnThread.Value == http.Connection.Id ? 0 : 1);
            lastOnThread.Value = http.Connection.Id;
            http.Response.Headers.Location = http.Request.Path.Value;
            return Task.CompletedTask;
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
