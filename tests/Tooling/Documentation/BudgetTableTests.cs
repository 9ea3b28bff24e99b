using System.Text;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.Documentation;

/// <summary>The manual's tables of budgets are generated from the plan and the tree.</summary>
public sealed class BudgetTableTests
{
    private const long MiB = 1 << 20;

    /// <summary>For each pool: what it counts, and what happens beyond it.</summary>
    private static readonly Dictionary<string, (string What, string Beyond)> _pools = new()
    {
        ["connections"] = ("connections of clients, 24 KiB each", "idle ones are closed, then new ones"),
        ["busy-connections"] = ("the same for those in `busy-sockets`", "that pool rejects first"),
        ["tls-handshakes"] = (
            "TLS handshakes of clients, 192 KiB each",
            "they wait, and those older than 4 s are closed"
        ),
        ["unread-input"] = (
            "long headers, and bodies that no request has read yet or that wait for `bodies`",
            "an HTTP/2 connection waits for its own requests; one of HTTP/1.1 is closed"
        ),
        ["requests"] = ("short requests that are open together on an HTTP/2 connection, 16 KiB each", "rejected"),
        ["streams"] = ("requests that stay open, 16 KiB each, their headers and connections", "rejected"),
        ["watches"] = ("etcd's watches, 1,200 bytes each and four times their keys", "the new watch is cancelled"),
        ["bodies"] = ("bodies and gRPC messages of more than 8 KiB", "they wait, then are rejected"),
        ["responses"] = ("unread responses of more than 8 KiB", "they wait, then are rejected"),
        ["waiting-rows"] = ("rows that waiting reads and transactions hold", "ranges are rejected"),
        ["feed-events"] = ("unread events of the change feed", "long events wait"),
        ["leaderless-records"] = ("long rows without a leader that requests work on", "they wait, then are rejected"),
        ["replica-queues"] = ("requests on their way to other replicas", "that replica counts as unreachable"),
        ["site-transfers"] = ("rows that a copy from another site has gathered", "they are applied in parts"),
        ["subscription-windows"] = ("unfinished events of subscriptions", "they wait on the disk"),
        ["subscription-events"] = ("events on their way to workers and receivers", "they wait"),
        ["document-rooms"] = ("open documents", "the socket closes with 1013"),
        ["editor-messages"] = ("messages that editors have not read", "the socket closes"),
        ["client-sockets"] = ("connections with a request that stays open", "rejected"),
        ["busy-sockets"] = ("connections with a short request, while the port is crowded", "rejected"),
        ["webhook-sockets"] = ("connections to the receivers of webhooks", "pushes wait"),
        ["forwarding-sockets"] = ("editors' sockets to the leader", "the socket closes with 1013"),
    };

    private static readonly NodeBudgets _small = new(new MemoryPlan(384 * MiB), files: 4096, clientConnections: 2048);
    private static readonly NodeBudgets _large = new(
        new MemoryPlan(6144 * MiB),
        files: 65_536,
        clientConnections: 32_768
    );

    [Fact]
    public void The_page_shows_how_the_heap_is_divided()
    {
        var table = new StringBuilder("| Part of the heap | With 512 MiB | With 8 GiB |\n|---|--:|--:|\n");
        Add("the cache of rows", static plan => plan.RowCache);
        Add("the cache of rows without a leader", static plan => plan.ReplicaCache);
        Add("the indexes and bounds of the store's files", static plan => plan.FileIndexes);
        Add("the definitions of all tables", static plan => plan.Definitions);
        Add("the program's own objects", static plan => plan.Program);
        Add("`--feed-buffer`", static plan => plan.FeedBuffer);
        Add("consensus: proposing and applying entries", static plan => plan.Consensus);
        Add("requests: the root `memory` of the pools below", static plan => plan.Requests);

        AssertPageHas(table.ToString());

        void Add(string what, Func<MemoryPlan, long> part) =>
            table.Append(Row(what, InMiB(part(_small.Plan)), InMiB(part(_large.Plan))));
    }

    [Fact]
    public void The_page_lists_every_pool_of_memory() =>
        AssertPageHas(
            "| Pool | What it counts | Guaranteed with 512 MiB | Maximum with 512 MiB | Maximum with 8 GiB | Beyond it |\n"
                + "|---|---|--:|--:|--:|---|\n"
                + RowsOf(_small.Memory, _large.Memory, InMiB)
        );

    [Fact]
    public void The_page_lists_every_pool_of_files() =>
        AssertPageHas(
            "| Pool of files | What it counts | Guaranteed of 4,096 | Maximum of 4,096 | Maximum of 65,536 | Beyond it |\n"
                + "|---|---|--:|--:|--:|---|\n"
                + RowsOf(_small.Files, _large.Files, static files => FormattableString.Invariant($"{files:N0}"))
        );

    [Fact]
    public void One_file_reads_the_size_of_the_heap() =>
        Assert.Equal(
            ["src/StateMachine/Storage/MemoryPlan.cs"],
            Repository
                .Sources()
                .Where(static source => source.Path.StartsWith("src/", StringComparison.Ordinal))
                .Where(static source => source.Text.Contains("TotalAvailableMemoryBytes", StringComparison.Ordinal))
                .Select(static source => source.Path)
        );

    private static string RowsOf(MemoryBudget small, MemoryBudget large, Func<long, string> show) =>
        string.Concat(
            small.Pools.Zip(
                large.Pools,
                (pool, larger) =>
                    Row(
                        $"`{pool.Name}`",
                        _pools[pool.Name].What,
                        show(pool.Guaranteed),
                        show(pool.Limit),
                        show(larger.Limit),
                        _pools[pool.Name].Beyond
                    )
            )
        );

    private static string Row(params string[] cells) => $"| {string.Join(" | ", cells)} |\n";

    private static string InMiB(long bytes) => FormattableString.Invariant($"{(double)bytes / MiB:#,0.#} MiB");

    /// <summary>Finds the table by its first cell. <c>RAFT_REWRITE_GOLDEN=1</c> writes it.</summary>
    private static void AssertPageHas(string table)
    {
        var path = Path.Combine(Repository.Root, "docs/internals/memory.md");
        var page = File.ReadAllText(path);
        var start = page.IndexOf(table[..(table.IndexOf('|', 1) + 1)], StringComparison.Ordinal);
        var end = page.IndexOf("\n\n", start, StringComparison.Ordinal) + 1;
        if (Environment.GetEnvironmentVariable("RAFT_REWRITE_GOLDEN") == "1")
        {
            File.WriteAllText(path, page[..start] + table + page[end..]);
            return;
        }

        Assert.Equal(table, page[start..end]);
    }
}
