using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Consensus;

/// <summary>An entry takes only what the disks have room for. The rest waits for its turn.</summary>
public sealed class DiskAdmissionTests : IDisposable
{
    private const int MiB = 1 << 20;

    /// <summary>Transactions that share an entry may cost 16 MiB here.</summary>
    private static readonly DiskSpace _small = new(1L << 30, 100 * MiB, 60 * MiB, 0, IsLow: false);
    private static readonly DiskSpace _ample = new(1L << 40, 1L << 40, 60 * MiB, 0, IsLow: false);

    private readonly TemporaryFolder _folder = new();
    private readonly RowStore _store;

    public DiskAdmissionTests() => _store = RowStore.Open(_folder.Path);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _store.Dispose();
        _folder.Dispose();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void No_entry_writes_more_than_its_room_whatever_grows_in_it(int seed)
    {
        var random = new Random(seed);
        var room = new DiskAdmission("n1", _store, _ => _small, static () => null);
        var waiting = Enumerable.Range(0, 400).Select(_ => Pending(Next($"k{random.Next(3)}"))).ToArray();
        var entries = 0;

        for (; waiting.Length > 0; entries++)
        {
            var (judged, before) = (room.Admit(waiting, isApplied: true), _store.Applied);
            Assert.All(waiting[..judged], static one => Assert.Null(one.Rejection));
            _store.Apply(
                before.Index + 1,
                1,
                EntryCodec.ComposeEntry(
                    RequestId.From(Guid.NewGuid()),
                    1,
                    [.. waiting[..judged].Select(static one => one.Transaction)]
                )
            );
            Assert.InRange(WrittenSince(before.Revision), 0, 16 * MiB);
            waiting = waiting[judged..];
        }

        Assert.InRange(entries, 2, 200);

        Operation Next(string key) =>
            random.Next(20) switch
            {
                0 => new Operation.Put(Table, Bytes(key), new byte[random.Next(500_000)], null),
                1 => new Operation.Delete(Table, Bytes(key)),
                _ => Append(key, random.Next(2) * random.Next(20_000)),
            };
    }

    [Fact]
    public void Short_writes_of_short_rows_share_one_entry_on_a_small_disk()
    {
        var waiting = Enumerable.Range(0, 1000).Select(static key => Pending(Append($"k{key}", 100))).ToArray();

        Assert.Equal(
            1000,
            new DiskAdmission("n1", _store, _ => _small, static () => null).Admit(waiting, isApplied: true)
        );
        Assert.All(waiting, static one => Assert.Null(one.Rejection));
    }

    [Fact]
    public void Row_under_a_key_that_the_node_makes_counts_for_later_writes()
    {
        var made = new Operation.Put(Table, default, new byte[MiB], null, KeyIsRevision: true);
        PendingProposal[] waiting =
        [
            Pending(made),
            .. Enumerable.Range(0, 100).Select(static _ => Pending(Append($"{1:d19}", 1))),
        ];

        Assert.InRange(new DiskAdmission("n1", _store, _ => _small, static () => null).Admit(waiting, true), 1, 8);
    }

    [Fact]
    public void Transaction_that_rewrites_its_own_long_row_is_rejected_alone()
    {
        var put = new Operation.Put(Table, Bytes("k"), new byte[MiB], null);
        PendingProposal[] waiting = [Pending([put, .. Enumerable.Repeat(Append("k", 1), 100)]), Pending(put)];

        Assert.Equal(
            2,
            new DiskAdmission("n1", _store, _ => _small, static () => null).Admit(waiting, isApplied: true)
        );
        Assert.Equal(("n1", _small.Free), (waiting[0].Rejection!.Node, waiting[0].Rejection!.Free));
        Assert.Null(waiting[1].Rejection);
    }

    [Fact]
    public void Growth_that_waited_is_rejected_once_the_disk_is_low()
    {
        PendingProposal[] waiting =
        [
            Pending(Append("k", 1)),
            Pending(new Operation.Delete(Table, Bytes("k"))),
            Pending(new Operation.Put(SystemTables.Sites, Bytes("eu"), Bytes("{}"), null)),
        ];
        var room = new DiskAdmission("n1", _store, _ => _small with { IsLow = true }, static () => null);

        Assert.Equal(3, room.Admit(waiting, isApplied: true));
        Assert.Equal(
            [new Proposal.NoSpace("n1", _small.Free, MaxCost: null), null, null],
            waiting.Select(static one => one.Rejection)
        );
    }

    [Fact]
    public void Upkeep_and_compaction_go_on_without_a_free_byte()
    {
        _store.Do(Put("k"));
        PendingProposal[] waiting =
        [
            Pending(new Operation.Delete(Table, Bytes("k"))),
            Pending(new Operation.Put(SystemTables.Sites, Bytes("eu"), Bytes("{}"), null)),
            Pending(new Operation.Compact(1, false)),
        ];
        var room = new DiskAdmission("n1", _store, _ => _small with { Free = 0, IsLow = true }, static () => null);

        Assert.Equal([false, true, true], waiting.Select(one => room.Admit([one], true) == 1 && one.Rejection is null));
    }

    [Fact]
    public void Rows_that_lack_earlier_entries_vouch_for_one_transaction()
    {
        var waiting = Enumerable.Range(0, 100).Select(static _ => Pending(Append("k", 1))).ToArray();

        Assert.Equal(
            1,
            new DiskAdmission("n1", _store, _ => _small, static () => null).Admit(waiting, isApplied: false)
        );
    }

    [Fact]
    public async Task Held_writes_keep_their_order_over_several_entries()
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with { DiskSpace = () => _small });
        var leader = await cluster.LeaderAsync(Cancellation);
        await leader.ProposeAsync(Encode(Append("k", 500_000)), Durability.Quorum, Cancellation);

        var asked = Enumerable
            .Range(0, 60)
            .Select(_ =>
                leader.ProposeAsync(Encode(Append("k", 1)), Durability.Quorum, Cancellation, deferred: true).AsTask()
            )
            .ToArray();
        leader.ProposeDeferred();

        var answers = (await Task.WhenAll(asked)).Cast<Proposal.Done>().ToList();
        Assert.Equal(Enumerable.Range(2, 60), answers.Select(static done => (int)done.Outcome.Revision));
        Assert.InRange(answers.DistinctBy(static done => done.Index).Count(), 4, 6);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public async Task Small_disks_of_followers_count_when_a_majority_needs_one(int small, bool isRefused)
    {
        string[] tight = [];
        await using var cluster = await TestCluster.StartAsync(
            3,
            options => options with { DiskSpace = () => tight.Contains(options.Self.Id) ? _small : _ample }
        );
        var leader = await cluster.LeaderAsync(Cancellation);
        var follower = cluster.Nodes.First(node => node != leader);
        // A follower forwards no proposal before its own first handshake with the leader.
        await follower.Core.Peers.Find(leader.Status.Self.Id)!.Link!.PrepareAsync(Cancellation);
        tight = [.. cluster.Running.Except([leader.Status.Self.Id]).Take(small)];
        await leader.ProposeAsync(Encode(Append("k", 500_000)), Durability.All, Cancellation);
        await leader.ProposeAsync(TestCluster.Put("told", ""), Durability.All, Cancellation);
        var costly = Encode([.. Enumerable.Repeat(Append("k", 1), 60)]);

        var answer = await leader.ProposeAsync(costly, Durability.Quorum, Cancellation);
        var alone = await follower.ProposeToAsync(
            leader.Status.Self,
            [costly],
            TimeSpan.FromMinutes(1),
            authorizedAt: long.MaxValue,
            Cancellation
        );
        var mixed = await follower.ProposeToAsync(
            leader.Status.Self,
            [costly, TestCluster.Put("a", "")],
            TimeSpan.FromMinutes(1),
            authorizedAt: long.MaxValue,
            Cancellation
        );

        Assert.Equal(isRefused, answer is Proposal.NoSpace { Node: var node } && tight.Contains(node));
        Assert.Equal((isRefused, isRefused), (alone is null, mixed![0] is Proposal.Overloaded));
        Assert.IsType<Proposal.Done>(mixed[1]);
    }

    [Theory]
    [InlineData(3, 1, false)]
    [InlineData(3, 2, true)]
    [InlineData(2, 1, true)]
    public async Task Low_voters_are_named_once_the_others_are_no_majority(int voters, int count, bool areNamed)
    {
        string[] low = [];
        await using var cluster = await TestCluster.StartAsync(
            voters,
            options => options with { DiskSpace = () => _ample with { IsLow = low.Contains(options.Self.Id) } }
        );
        var leader = await cluster.LeaderAsync(Cancellation);
        low = [.. cluster.Running.Except([leader.Status.Self.Id]).Take(count).Order()];
        await Eventually.HoldsAsync(
            "the leader has heard",
            () => leader.Status.Members.Count(one => one.DiskSpace is { IsLow: true }) == count
        );

        Assert.Equal(areNamed ? low : [], leader.VotersLowOnSpace.Select(static one => one.Member.Id).Order());
    }

    [Fact]
    public async Task Disk_of_a_stopped_voter_is_not_free_space()
    {
        string? low = null;
        await using var cluster = await TestCluster.StartAsync(
            3,
            options => options with { DiskSpace = () => _ample with { IsLow = options.Self.Id == low } }
        );
        var leader = await cluster.LeaderAsync(Cancellation);
        var followers = cluster.Running.Except([leader.Status.Self.Id]).ToArray();
        low = followers[0];
        await leader.ProposeAsync(TestCluster.Put("told", ""), Durability.All, Cancellation);
        Assert.Empty(leader.VotersLowOnSpace);

        await cluster.StopAsync(followers[1]);

        await Eventually.HoldsAsync("the low disk counts", () => leader.VotersLowOnSpace.Count > 0);
        var answer = await leader.ProposeAsync(Encode(Append("k", 1)), Durability.Quorum, Cancellation);
        Assert.Equal(low, Assert.IsType<Proposal.NoSpace>(answer).Node);
    }

    private static Operation.Append Append(string key, int length) =>
        new(Table, Bytes(key), new byte[length], null, Transaction.MaximumComputedValueLength);

    private static byte[] Encode(params Operation[] operations) =>
        EntryCodec.EncodeTransaction(Transaction.Of(operations));

    private static PendingProposal Pending(params Operation[] operations)
    {
        var transaction = Encode(operations);
        return new PendingProposal(transaction, Durability.Quorum) { WorstCost = EntryCost.MaxCostOf(transaction) };
    }

    /// <summary>The bytes of the versions that were made since a revision, and of those that they replaced.</summary>
    private long WrittenSince(long revision)
    {
        var sum = 0L;
        foreach (var key in Enumerable.Range(0, 3).Select(static number => $"k{number}"))
        {
            var before = _store.Row(key, revision);
            for (var at = revision + 1; at <= _store.Applied.Revision; at++)
            {
                var after = _store.Row(key, at);
                if (after?.Revision != before?.Revision)
                {
                    sum += (before?.Value.Length ?? 0) + (after?.Value.Length ?? 0);
                }

                before = after;
            }
        }

        return sum;
    }
}
