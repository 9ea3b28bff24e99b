using RaftCluster.Node;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Consensus;

/// <summary>Nodes that start on an old copy of their folder, or on an empty one.</summary>
public sealed class SetBackTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Set_back_node_notices_it_and_serves_no_reads_until_it_is_filled()
    {
        await using var cluster = await StartManualAsync();
        await WriteAsync(cluster, "first");
        await CopyAsync(cluster, "n2");
        var last = await WriteAsync(cluster, "second");
        await WriteAsync(cluster, "third");
        await cluster.StopAsync("n3");
        await cluster.StopAsync("n2");
        SetBack(cluster, "n2");

        // Nobody sends it entries at another address, but it can ask the former leader.
        cluster.ListenAt = _ => TestCluster.NewMember("n2").Peer.ToEndPoint();
        await cluster.StartAsync("n2");
        await Eventually.HoldsAsync("n2 notices", () => cluster["n2"].Status.RebuildReason is not null);

        Assert.StartsWith(
            "its data directory is an old copy: n1 saw it",
            cluster["n2"].Status.RebuildReason,
            StringComparison.Ordinal
        );
        Assert.True(cluster["n2"].Leadership.IsRebuilding);
        await cluster.StopAsync("n2");
        cluster.ListenAt = member => member.Peer.ToEndPoint();
        await cluster.StartAsync("n2");
        await ElectAsync(cluster, "n1");
        await cluster["n2"].WaitForAppliedAsync(last, Token);
        await Eventually.HoldsAsync("n2 is whole", () => cluster["n2"].Status.RebuildReason is null);
    }

    [Fact, Long]
    public async Task Set_back_majority_elects_only_the_node_that_has_all_writes()
    {
        await using var cluster = await StartManualAsync();
        await WriteAsync(cluster, "first");
        await CopyAsync(cluster, "n2");
        await CopyAsync(cluster, "n3");
        var last = await WriteAsync(cluster, "second");
        foreach (var id in cluster.Running)
        {
            await cluster.StopAsync(id);
        }

        SetBack(cluster, "n2");
        SetBack(cluster, "n3");
        foreach (var member in cluster.Members)
        {
            await cluster.StartAsync(member.Id);
        }

        await Eventually.HoldsAsync(
            "n2 and n3 have met n1",
            () => cluster.Nodes.All(node => node.Status.Members.All(member => member.StateVersion is not null))
        );
        using var limit = new CancellationTokenSource(TestCluster.ElectionTimeout);

        Assert.IsType<LeadershipResult.Rejected>(await cluster["n2"].FailOverAsync(limit.Token));
        await ElectAsync(cluster, "n1");
        await cluster["n3"].WaitForAppliedAsync(last, Token);
    }

    [Fact]
    public async Task Crashed_node_keeps_its_writes_from_a_set_back_majority()
    {
        await using var cluster = await StartManualAsync();
        await WriteAsync(cluster, "first");
        foreach (var member in cluster.Members)
        {
            await CopyAsync(cluster, member.Id);
        }

        var last = await WriteAsync(cluster, "second");
        var survivor = cluster.FolderOf("n3");
        await Eventually.HoldsAsync("n3 notes the commit", () => NotedCommit(survivor) >= last);
        foreach (var id in cluster.Running)
        {
            await cluster.StopAsync(id);
        }

        // A crash takes the newest rows, which were in memory, and leaves the log.
        Directory.Delete(Path.Combine(survivor, "store"), recursive: true);
        Directory.Move(Path.Combine($"{survivor}.old", "store"), Path.Combine(survivor, "store"));
        SetBack(cluster, "n1");
        SetBack(cluster, "n2");
        do
        {
            foreach (var id in cluster.Running)
            {
                await cluster.StopAsync(id);
            }

            await cluster.StartAsync("n1");
            await cluster.StartAsync("n2");
            await ElectAsync(cluster, "n1");
        } while (cluster["n1"].Status.Term <= NotedTerm(survivor));
        await cluster.StartAsync("n3");

        var (code, why) = await cluster.Stopped("n3").WaitAsync(Token);
        Assert.Equal(ExitCode.Corrupt, code);
        Assert.Contains("old copies", why, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Empty_majority_begins_no_cluster()
    {
        await using var cluster = TestCluster.Make(3);
        cluster.Tune = options => options with { Failover = FailoverMode.Manual };
        await cluster.StartAsync("n1");
        await cluster.StartAsync("n2");
        using var limit = new CancellationTokenSource(TestCluster.ElectionTimeout);

        Assert.IsType<LeadershipResult.Rejected>(await cluster["n1"].FailOverAsync(limit.Token));
        await cluster.StartAsync("n3");
        await ElectAsync(cluster, "n1");
    }

    [Fact]
    public async Task Bootstrap_of_a_single_node_warns_that_it_may_replace_a_cluster()
    {
        await using var cluster = TestCluster.Make(1);
        var log = new LogLines();
        cluster.Logging = log.Factory;

        Assert.Contains(await RunAsync(), line => line.Contains("as its only voter", StringComparison.Ordinal));
        Assert.DoesNotContain(await RunAsync(), line => line.Contains("bootstrapping", StringComparison.Ordinal));

        async Task<List<string>> RunAsync()
        {
            log.Clear();
            await cluster.StartAsync("n1");
            await cluster.LeaderAsync(Token);
            await cluster.StopAsync("n1");
            return log.Lines;
        }
    }

    [Theory]
    [InlineData(2815, 23, 2800, false)]
    [InlineData(2815, 27, 3174, false)]
    [InlineData(3174, 27, 3174, true)]
    public void Removal_counts_only_at_a_commit_of_the_leaders_term(
        long reached,
        long termOfReached,
        long leaderCommit,
        bool counts
    ) => Assert.Equal(counts, ConfigurationWatch.HasCaughtUp(reached, termOfReached, leaderCommit, term: 27));

    [Fact]
    public async Task Emptied_voter_passes_its_old_removal_when_it_catches_up()
    {
        await using var cluster = await StartManualAsync(options => options with { MaximumChunkBytes = 1 });
        await cluster.ChangeAsync(new MemberChange.Remove("n3"), Token);
        await cluster["n3"].Removed.WaitAsync(Token);
        await cluster.StopAsync("n3");
        await cluster.ChangeAsync(new MemberChange.Add(cluster.Members[2], Promotion.Auto), Token);

        Directory.Delete(cluster.FolderOf("n3"), recursive: true);
        await cluster.StartAsync("n3");
        await Eventually.HoldsAsync(
            "n3 votes again, or gives up",
            () =>
                cluster["n3"].Removed.IsCompleted
                || cluster["n1"].Status.Members.Count(member => member.Configured.IsVoter) == 3
        );

        Assert.False(cluster["n3"].Removed.IsCompleted);
    }

    [Fact]
    public async Task Emptied_voter_does_not_lead_alone_by_an_old_list()
    {
        await using var cluster = await StartManualAsync();
        var alone = await SetRoleOfOthersAsync(cluster, MemberRole.Learner);
        await SetRoleOfOthersAsync(cluster, MemberRole.Voter);
        var last = await WriteAsync(cluster, "acknowledged");
        await InterruptCatchUpAsync(cluster, "n1", upTo: alone.Index);

        await cluster.StartAsync("n1");

        Assert.Equal((false, true), (cluster["n1"].Core.Raft.IsLeading, cluster["n1"].Status.IsNew));
        Assert.Null(cluster["n1"].Core.Raft.Leader);
        Assert.Null(cluster["n1"].Core.Forks.Own.Newest);
        Assert.IsType<LeadershipResult.Rejected>(await cluster["n1"].FailOverAsync(Token));
        await ElectAsync(cluster, "n2");
        await cluster["n1"].WaitForAppliedAsync(last, Token);
        await Eventually.HoldsAsync(
            "n1 has caught up, and takes over",
            async () => await cluster["n2"].HandOverAsync("n1", Token) is LeadershipResult.Done
        );
    }

    [Fact]
    public async Task Emptied_voter_does_not_exit_for_an_old_removal_after_a_restart()
    {
        await using var cluster = await StartManualAsync();
        var removal = await cluster.ChangeAsync(new MemberChange.Remove("n3"), Token);
        await cluster.StopAsync("n3");
        await cluster.ChangeAsync(new MemberChange.Add(cluster.Members[2], Promotion.Auto), Token);
        await cluster["n2"].WaitForAppliedAsync(removal.Index, Token);
        await InterruptCatchUpAsync(cluster, "n3", upTo: removal.Index);

        await cluster.StartAsync("n3");

        await Eventually.HoldsAsync("n3 has caught up", () => !cluster["n3"].Status.IsNew);
        Assert.False(cluster["n3"].Removed.IsCompleted);
    }

    [Fact]
    public async Task Emptied_voters_that_have_joined_do_not_bootstrap_a_cluster()
    {
        await using var cluster = TestCluster.Make(3);
        cluster.Tune = options => options with { Failover = FailoverMode.Manual };
        foreach (var id in (string[])["n2", "n3"])
        {
            NodeStorage.Join(
                cluster.FolderOf(id),
                ConfigurationAt.Initial(cluster.Members) with
                {
                    Index = 7,
                    Term = 2,
                }
            );
            await cluster.StartAsync(id);
        }

        Assert.IsType<LeadershipResult.Rejected>(await cluster["n2"].FailOverAsync(Token));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(20)]
    public async Task Old_copy_of_a_former_only_voter_does_not_stop_the_majority(int writes)
    {
        await using var cluster = await StartManualAsync();
        await SetRoleOfOthersAsync(cluster, MemberRole.Learner);
        await WriteAsync(cluster, "first");
        await CopyAsync(cluster, "n1");
        await SetRoleOfOthersAsync(cluster, MemberRole.Voter);
        await WriteAsync(cluster, "second");
        await StopAllAsync(cluster);

        // Each start of the only voter raises its term, and its writes take its log past the change of the voters.
        SetBack(cluster, "n1");
        await cluster.StartAsync("n1");
        await cluster.StopAsync("n1");
        await cluster.StartAsync("n1");
        for (var at = 0; at < writes; at++)
        {
            var leader = await cluster.LeaderAsync(Token);
            Assert.IsType<Proposal.Done>(
                await leader.ProposeAsync(TestCluster.Put("a", "1"), Durability.Quorum, Token)
            );
        }

        // The first node that it meets needs no leader to expose it.
        await cluster.StartAsync("n2");
        var (code, why) = await cluster.Stopped("n1").WaitAsync(Token);
        Assert.Equal(ExitCode.Corrupt, code);
        Assert.Contains("is an old copy", why, StringComparison.Ordinal);

        await cluster.StartAsync("n3");
        await ElectAsync(cluster, "n2");
        Assert.IsType<Proposal.Done>(
            await cluster["n2"].ProposeAsync(TestCluster.Put("a", "2"), Durability.Quorum, Token)
        );
        Assert.False(cluster.Stopped("n2").IsCompleted || cluster.Stopped("n3").IsCompleted);
    }

    [Fact]
    public async Task Leader_of_an_outdated_list_of_voters_is_rejected()
    {
        await using var cluster = await StartManualAsync();
        await cluster.ChangeAsync(new MemberChange.Alter("n3") { Role = MemberRole.Learner }, Token);
        await WriteAsync(cluster, "first");
        await CopyAsync(cluster, "n2");
        await CopyAsync(cluster, "n1");
        await ElectAsync(cluster, "n1");
        await cluster.ChangeAsync(new MemberChange.Alter("n3") { Role = MemberRole.Voter }, Token);
        await WriteAsync(cluster, "second");
        var term = cluster["n3"].Status.Term;
        await StopAllAsync(cluster);

        foreach (var id in (string[])["n1", "n2"])
        {
            SetBack(cluster, id);
            await cluster.StartAsync(id);
        }

        // A leader of an earlier term would be rejected for its term alone.
        await ElectAsync(cluster, "n1");
        while (cluster["n1"].Status.Term <= term)
        {
            await cluster.StopAsync("n1");
            await cluster.StartAsync("n1");
            await ElectAsync(cluster, "n1");
        }

        var log = new LogLines();
        cluster.Logging = log.Factory;
        await cluster.StartAsync("n3");

        await log.WhenLoggedAsync("rejects n1 as the leader");
        Assert.False(cluster.Stopped("n3").IsCompleted);
    }

    [Fact]
    public void Histories_with_different_ids_contradict_even_without_writes()
    {
        var survivor = new HistorySpan(50, 70, EntriesBeforeFirstWrite: 3) { HistoryId = 1 };
        var begunAnew = new HistorySpan(0, 0, EntriesBeforeFirstWrite: 3);

        Assert.False(survivor.Contradicts(begunAnew));
        Assert.True(survivor.Contradicts(begunAnew with { HistoryId = 2 }));
    }

    [Theory]
    [InlineData(6, 3, 10, true)]
    [InlineData(5, 3, 10, false)] // It may have voted in that term.
    [InlineData(6, 3, 9, false)]
    [InlineData(6, 2, 99, false)]
    public void Floor_admits_later_terms_with_the_committed_entry(
        long term,
        long lastTerm,
        long lastIndex,
        bool admits
    ) =>
        Assert.Equal(
            admits,
            new VoteFloor(new LogMark(3, 10), ForgottenTerm: 5).Admits(
                new VoteRequest(VoteKind.Vote, term, lastIndex, lastTerm)
            )
        );

    [Fact]
    public void Greetings_carry_the_history_id_and_the_log_report()
    {
        var span = new HistorySpan(1, 2, 3) { HistoryId = ulong.MaxValue };
        var report = new LogReport(new LogMark(4, 5), new LogMark(6, 7));
        var hello = new Frame.HelloBody(77, PeerChannel.Votes, 8, "a", "b", 9, EntryCodec.Format, span, report);
        var welcome = new Frame.WelcomeBody(8, EntryCodec.Format, span, 9, report);

        Assert.Equal(hello, Frame.ReadHello(Frame.Hello(hello).AsSpan(Frame.HeadLength)));
        Assert.Equal(welcome, Frame.ReadWelcome(Frame.Welcome(welcome).AsSpan(Frame.HeadLength)));
    }

    private static async Task<TestCluster> StartManualAsync(Func<ConsensusOptions, ConsensusOptions>? tune = null)
    {
        var cluster = await TestCluster.StartAsync(
            3,
            options => (tune?.Invoke(options) ?? options) with { Failover = FailoverMode.Manual }
        );
        await cluster.ElectFirstAsync("n1", Token);
        return cluster;
    }

    private static async Task StopAllAsync(TestCluster cluster)
    {
        foreach (var id in cluster.Running)
        {
            await cluster.StopAsync(id);
        }
    }

    private static async Task ElectAsync(TestCluster cluster, string id) =>
        Assert.IsType<LeadershipResult.Done>(await cluster[id].FailOverAsync(Token));

    /// <summary>Writes on every disk, and waits until all nodes have applied it.</summary>
    private static async Task<long> WriteAsync(TestCluster cluster, string key)
    {
        Proposal proposal;
        while (
            (proposal = await cluster["n1"].ProposeAsync(TestCluster.Put(key, "1"), Durability.All, Token))
                is not Proposal.Done
        )
        {
            // A machine that stands still makes the leader step down.
            await ElectAsync(cluster, "n1");
        }

        var index = ((Proposal.Done)proposal).Index;
        foreach (var node in cluster.Nodes)
        {
            await node.WaitForAppliedAsync(index, Token);
        }

        return index;
    }

    /// <summary>Changes the role of n2 and n3, and returns the second change.</summary>
    private static async Task<ConfigurationAt> SetRoleOfOthersAsync(TestCluster cluster, MemberRole role)
    {
        await cluster.ChangeAsync(new MemberChange.Alter("n2") { Role = role }, Token);
        return await cluster.ChangeAsync(new MemberChange.Alter("n3") { Role = role }, Token);
    }

    /// <summary>Leaves a node as if it had lost its disk, and had stopped at this entry of its catch-up.</summary>
    private static async Task InterruptCatchUpAsync(TestCluster cluster, string id, long upTo)
    {
        if (cluster.Find(id) is not null)
        {
            await cluster.StopAsync(id);
        }

        Directory.Delete(cluster.FolderOf(id), recursive: true);
        await using var storage = await NodeStorage.OpenAsync(cluster.FolderOf(id), cluster.Members);
        storage.Votes.Save(cluster["n2"].Status.Term, votedFor: []);
        for (var index = 1; index <= upTo; index++)
        {
            var entry = cluster.LogOf("n2").Read(index, index, maximumBytes: 0)[0];
            if (entry.Kind == LogEntryKind.Configuration)
            {
                storage.Configurations.StorePending(
                    new(index, entry.Term, ConfigurationCodec.Decode(entry.Payload.Span))
                );
            }

            Assert.True(await storage.Log.SyncAsync(storage.Log.Append(entry.Term, entry.Kind, entry.Payload)));
            _ = storage.Rows.Apply(index, entry.Term, default);
        }
    }

    private static async Task CopyAsync(TestCluster cluster, string id)
    {
        await cluster.StopAsync(id);
        var folder = cluster.FolderOf(id);
        foreach (var file in Directory.EnumerateFiles(folder, "*", SearchOption.AllDirectories))
        {
            var copy = Path.Combine($"{folder}.old", Path.GetRelativePath(folder, file));
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy);
        }

        await cluster.StartAsync(id);
    }

    private static long NotedCommit(string folder) => ReadCommitNote(folder, offset: 0);

    private static long NotedTerm(string folder) => ReadCommitNote(folder, offset: sizeof(long));

    private static long ReadCommitNote(string folder, int offset) =>
        SmallFile.Read(LocalDisk.Instance, Path.Combine(folder, CommitMarker.FileName)) is { Length: > 0 } bytes
            ? BitConverter.ToInt64(bytes, offset)
            : 0;

    private static void SetBack(TestCluster cluster, string id)
    {
        Directory.Delete(cluster.FolderOf(id), recursive: true);
        Directory.Move($"{cluster.FolderOf(id)}.old", cluster.FolderOf(id));
    }
}
