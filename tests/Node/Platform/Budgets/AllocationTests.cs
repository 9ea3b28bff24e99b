using System.Text;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Tests.Node.Platform.Budgets;

/// <summary>
/// How many bytes a request may allocate, in the whole process: what is collected is paid for in latency. Requests come
/// one after the other over a connection that allocates nothing itself. The budgets are a tenth above what was measured
/// when they were set; who needs more raises them on purpose.
/// </summary>
[Collection(QuietCollection.Name)]
public sealed class AllocationTests(ITestOutputHelper output)
{
    private const int RowCount = 1_000;
    private const int Batch = 300;

    /// <summary>
    /// Only who is over the budget comes so far: a busy machine may take long to compile better what runs much.
    /// </summary>
    private const int MostBatches = 100;

    private const int Readers = 20;

    private static readonly Rows _rows = new(RowCount, keySize: 32, valueSize: 256);
    private readonly CancellationToken _cancellation = TestContext.Current.CancellationToken;

    [Theory, Long]
    [InlineData(nameof(Work.Put), 4_700)]
    [InlineData(nameof(Work.GetLinearizable), 2_850)]
    [InlineData(nameof(Work.GetLocal), 1_600)]
    [InlineData(nameof(Work.GetSession), 1_870)]
    public async Task A_request_allocates_no_more_than(string work, int budget)
    {
        await using var node = await WholeNode.StartAsync(_cancellation);
        Write(node);
        using var connection = Dialects.Raft.Open(node.EndPoint, Enum.Parse<Work>(work), _rows, slots: 1);

        AssertWithin(budget, Batch, work, () => Ask(connection, Batch));
    }

    [Fact]
    public async Task A_page_of_a_hundred_rows_allocates_no_more_than()
    {
        await using var node = await WholeNode.StartAsync(_cancellation);
        Write(node);
        var request = new Template(_rows).Add(
            Encoding.ASCII.GetBytes($"GET /v1/kv?prefix=b&limit=100 HTTP/1.1\r\nHost: {node.EndPoint}\r\n\r\n")
        );
        using var connection = new Http1Connection(
            node.EndPoint,
            new Http1Request(request, (status, length) => status == 200 && length > 100 * _rows.ValueSize)
        );

        AssertWithin(50_700, Batch / 10, "a page", () => Ask(connection, Batch / 10));
    }

    [Fact, Long]
    public async Task An_event_allocates_for_each_reader_no_more_than()
    {
        await using var node = await WholeNode.StartAsync(_cancellation);
        Write(node);
        using var writer = Dialects.Raft.Open(node.EndPoint, Work.Put, _rows, slots: 1);
        var without = Least(int.MinValue, Batch, () => Ask(writer, Batch));
        using var readers = new QuietReaders(node.EndPoint, Readers);
        readers.AwaitFirst();

        AssertWithin(
            270,
            Readers,
            "an event",
            count: Batch,
            less: without,
            act: () =>
            {
                var before = readers.Least;
                Ask(writer, Batch);
                readers.AwaitEvents(before + Batch);
            }
        );
    }

    private static void Write(WholeNode node) =>
        Round.Sweep(16, _ => Dialects.Raft.Open(node.EndPoint, Work.Put, _rows, 1), RowCount);

    private static void Ask(IConnection connection, int times)
    {
        for (var at = 0; at < times; at++)
        {
            connection.Send(0, at % RowCount);
            Assert.True(connection.Receive().Good);
        }
    }

    private void AssertWithin(int budget, int count, string what, Action act) =>
        AssertWithin(budget, 1, what, count, 0, act);

    private void AssertWithin(int budget, int shares, string what, int count, double less, Action act)
    {
        var least = (Least((budget * shares) + less, count, act) - less) / shares;
        output.WriteLine($"{what}: {least:N0} bytes of {budget:N0}");
        Assert.InRange(least, 1, budget);
    }

    /// <summary>
    /// The least that one of many batches allocates for each of its requests. Code is compiled better while it runs,
    /// and what runs beside the requests only ever adds: so the first batch that is within the bound is as good as all.
    /// </summary>
    private double Least(double bound, int count, Action act)
    {
        var least = double.MaxValue;
        for (var batch = 0; batch < MostBatches && least > bound; batch++)
        {
            _cancellation.ThrowIfCancellationRequested();
            var before = GC.GetTotalAllocatedBytes(precise: true);
            act();
            var after = GC.GetTotalAllocatedBytes(precise: true);

            // Early batches meet code that is not compiled well yet, and prove nothing.
            least = batch < 5 ? least : Math.Min(least, (after - before) / (double)count);
        }

        return least;
    }
}

/// <summary>A test that measures or occupies the whole process runs by itself.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class QuietCollection
{
    public const string Name = "Alone in the process";
}
