using System.Globalization;
using System.Net;
using System.Net.Sockets;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Faults;

/// <summary>
/// Opens idle connections to the leader, as a client that leaks connections does. The other clients must still be
/// served.
/// </summary>
internal sealed class SilentConnectionsFault(string name, string what) : Fault(name, what)
{
    private const int Most = 2_000;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        if (await context.AwaitLeaderAsync() is not { } leader)
        {
            report.Skip("nobody leads");
            return;
        }

        report.Meets(leader.Id);
        var open = new List<Socket>();
        try
        {
            var address = new IPEndPoint(IPAddress.Parse(leader.Http.Host), leader.Http.Port);
            while (open.Count < Most)
            {
                open.Add(new Socket(SocketType.Stream, ProtocolType.Tcp));
                await open[^1].ConnectAsync(address, context.Stop);
            }
        }
        catch (Exception ended) when (ended is SocketException or OperationCanceledException)
        {
            report.Say(ended.Message);
        }

        try
        {
            report.TookEffect(
                string.Create(CultureInfo.InvariantCulture, $"{open.Count} silent connections to {leader.Id}")
            );
            await context.HoldAsync(hold);
        }
        finally
        {
            open.ForEach(socket => socket.Dispose());
        }
    }
}

/// <summary>
/// Makes the leader scan all rows repeatedly, with lists and read-only transactions. It must stay the leader, and
/// writes must continue.
/// </summary>
internal sealed class HeavyReadersFault(string name, string what) : Fault(name, what)
{
    private const int Readers = 12;
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);

    private static readonly string _counts =
        $$"""{"then":[{{string.Join(',', Enumerable.Repeat("""{"op":"range","count":true}""", 200))}}]}""";

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        if (await context.AwaitLeaderAsync() is not { } leader)
        {
            report.Skip("nobody leads");
            return;
        }

        report.Meets(leader.Id);
        using var over = CancellationTokenSource.CreateLinkedTokenSource(context.Stop);
        over.CancelAfter(hold);
        var answers = await Task.WhenAll(
            Enumerable
                .Range(0, Readers)
                .Select(at => ReadAsync(context, leader, inTransactions: at % 2 == 0, over.Token))
        );
        report.TookEffect(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{Readers} clients read all rows of {leader.Id} {answers.Sum()} times"
            )
        );
    }

    private static async Task<int> ReadAsync(
        FaultContext context,
        NodeProcess node,
        bool inTransactions,
        CancellationToken over
    )
    {
        using var connection = new HttpConnection(node.Http);
        var answers = 0;
        while (!over.IsCancellationRequested)
        {
            try
            {
                _ = await (
                    inTransactions
                        ? connection.SendAsync("POST", "/v1/txn", _counts, ("Content-Type", "application/json"))
                        : connection.SendAsync("GET", "/v1/kv", body: null)
                );
                answers++;
            }
            catch (Exception lost) when (lost is IOException or TimeoutException or NotSentException)
            {
                await context.HoldAsync(_pause);
            }
        }

        return answers;
    }
}
