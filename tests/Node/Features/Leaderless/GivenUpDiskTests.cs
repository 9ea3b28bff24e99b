using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>Rows that a table must not get, or has lost, end in a file that the node reports.</summary>
public sealed class GivenUpDiskTests
{
    private const string Row = """{"n":1}""";

    private static readonly RowOptions _all = new(W: RowOptions.All, R: RowOptions.All);

    public static TheoryData<string> Rules => ["newest", "record", "prompt", "merge"];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory, Long]
    [MemberData(nameof(Rules))]
    public async Task Holder_that_was_given_up_sets_its_rows_aside(string rule)
    {
        await using var cluster = await TestPlacement.StartAsync(2, 2, n: 1, conflicts: rule);
        var key = cluster.KeyApartFrom(1);
        await cluster[2].PutAsync(key, Row);
        await cluster[2].StopAsync();
        cluster[2].IsAway = true;
        Assert.True(await cluster[1].Node.Placement.AcceptLossAsync(cluster[1].Table, Cancellation));
        Assert.IsType<RowOutcome.Absent>(await cluster[1].DeleteAsync(key));

        cluster[2].IsAway = false;
        cluster[2].Begin();
        await AwaitSettledAsync(cluster[2]);
        await cluster.SettleAsync();

        Assert.Null(await cluster[1].ValueAsync(key));
        Assert.Equal([key], cluster[2].LostKeys);
    }

    [Theory, Long]
    [MemberData(nameof(Rules))]
    public async Task Voter_that_was_given_up_sets_its_rows_aside_and_is_filled(string rule)
    {
        await using var copies = TestCopies.Start(3, $$"""{"key":"given","leaderless":{},"conflicts":"{{rule}}"}""");
        await copies[1].PutAsync("gone", Row, _all);
        copies[3].IsAway = true;
        await copies[1].LoseDiskAsync();
        await copies[2].LoseDiskAsync();
        copies[1].Begin();
        copies[2].Begin();
        await copies[1].Node.Admin.AcceptLossAsync(copies[1].Table, Cancellation);
        Assert.IsType<RowOutcome.Absent>(await copies[1].DeleteAsync("gone"));
        await copies[1].PutAsync("new", Row);

        copies[3].IsAway = false;
        await AwaitSettledAsync(copies[3]);
        await Eventually.HoldsAsync("it is filled", () => copies[3].Node.IncompleteTables == 0);

        Assert.Null(await copies[3].ValueAsync("gone", _all));
        Assert.Equal(Row, await copies[3].ValueAsync("new", new RowOptions(R: 1)));
        Assert.Equal(["gone"], copies[3].LostKeys);
    }

    [Fact]
    public async Task Rows_that_were_read_before_a_loss_are_not_sent_after_it()
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("gone", Row, _all);
        var services = copies[3].Node.Services;
        var key = StorageKeys.Of(copies[3].Table.Created, "gone"u8);
        var delayed = ReplicaRequest.Write(key, copies[3].RecordOf("gone"), services.BeginRead());
        copies[3].IsAway = true;
        await copies[1].LoseDiskAsync();
        await copies[2].LoseDiskAsync();
        copies[1].Begin();
        copies[2].Begin();
        await copies[1].Node.Admin.AcceptLossAsync(copies[1].Table, Cancellation);

        // A low disk keeps the table blocked, and its rows in place.
        (copies[3].IsDiskLow, copies[3].IsAway) = (true, false);
        var ping = ReplicaRequest.ForTable(ReplicaRequestKind.Ping, ReplicaRequest.NoTable);
        await Eventually.HoldsAsync(
            "it knows the loss",
            async () =>
            {
                await SendAsync(ping);
                return services.Abandoned.BlocksAny;
            }
        );
        Assert.Null(await SendAsync(delayed));
        copies[3].IsDiskLow = false;
        await Eventually.HoldsAsync("its rows are set aside", () => !services.Abandoned.BlocksAny);

        Assert.Null(await SendAsync(delayed));
        Assert.True(copies[1].RecordOf("gone").IsEmpty);
        var fresh = ReplicaRequest.Write(key, delayed.Record, services.BeginRead());
        await Eventually.HoldsAsync("a later write is sent", async () => await SendAsync(fresh) is not null);

        Task<ReplicaResponse[]?> SendAsync(ReplicaRequest request) =>
            services.Peers.RequestAllAsync("n1", [request], Cancellation);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Writes_that_a_node_acknowledged_alone_are_saved_at_a_drop(bool restarts)
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("before", Row, _all);
        copies[3].IsAway = true;
        copies[3].Time.Ahead = TimeSpan.FromSeconds(10);
        copies[1].Drop();
        copies[2].Drop();
        Assert.IsType<RowOutcome.Written>(await copies[3].PutAsync("late", Row, new RowOptions(W: 1)));
        await Eventually.HoldsAsync(
            "the folder knows",
            () => copies[3].Node.Local.Open().FindMetadata(MetadataKeys.Isolated).Length > 0
        );
        if (restarts)
        {
            await copies[3].StopAsync();
            copies[3].Begin();
        }

        copies[3].Drop();

        await Eventually.HoldsAsync("the table is gone", () => copies[3].Node.Local.Open().Tables.States.IsEmpty);
        Assert.Equal(["late"], copies[3].LostKeys);
    }

    [Fact]
    public async Task Table_beyond_a_current_log_is_dropped_after_a_recovery()
    {
        await using var copies = TestCopies.Start(1);
        var node = copies[1];
        await node.PutAsync("kept", Row);
        var lost = node.Store.Applied.Revision + 5;
        var value = new ReplicaValue(1, 1, 0, "{}"u8.ToArray());
        var version = new RowVersion(Stamp.At(1, 1), IsDelete: false, value.Encode());
        var copy = await node.Node.Local.OpenAsync(lost);
        await copy.ApplyAsync([new ReplicaWrite(StorageKeys.Of(lost, "old"u8), _ => ReplicaRecord.Encode(version))]);
        await node.StopAsync();

        node.Epoch = 2;
        node.IsCaughtUp = true;
        node.Begin();

        await Eventually.HoldsAsync("it is dropped", () => !node.Node.Local.Open().Tables.Has(lost));
        Assert.Equal(["old"], node.LostKeys);
        Assert.Equal(Row, await node.ValueAsync("kept"));
    }

    private static Task AwaitSettledAsync(TestHolder node) =>
        Eventually.HoldsAsync(
            "it has set its rows aside",
            () => node.Node.Local.Open().FindMetadata(MetadataKeys.Losses).Length > 0
        );
}
