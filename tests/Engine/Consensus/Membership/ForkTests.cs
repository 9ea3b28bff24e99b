using System.Net;
using System.Net.Sockets;
using RaftCluster.Node;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;

namespace RaftCluster.Tests.Consensus.Membership;

/// <summary>Copies of a cluster that have committed their own configurations.</summary>
public sealed class ForkTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(5, 2, 9, false)] // It lags.
    [InlineData(21, 4, 30, false)] // It is ahead.
    [InlineData(21, 0, 0, false)] // It has just joined.
    [InlineData(10, 3, 20, true)]
    [InlineData(20, 4, 30, true)]
    [InlineData(5, 3, 10, true)]
    [InlineData(5, 4, 9, true)]
    [InlineData(21, 2, 30, true)]
    public void Other_members_are_a_fork_unless_one_log_can_follow_the_other(
        int index,
        int term,
        int commit,
        bool isFork
    )
    {
        var own = new MembersReport(10, new LogMark(3, 20), [1, 2, 3]);
        var frame = Frame.Excluded(new MembersReport(index, new LogMark(term, commit), [4, 2, 3]), removedBy: 0, "");
        var other = Frame.ReadRejection(FrameKind.Excluded, frame.AsSpan(Frame.HeadLength)).Sender!;

        Assert.Equal((isFork, isFork), (own.HasForkedFrom(other), other.HasForkedFrom(own)));
    }

    [Theory, Long]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Original_that_has_followed_a_copy_is_rejected_by_the_others(bool isRemoved)
    {
        await using var cluster = await TestCluster.StartAsync(3);
        await using var fork = TestCluster.Make(0);
        await ForkAsync(cluster, fork, isRemoved);

        await cluster.StartAsync("n1");
        await cluster.StartAsync("n2");
        await cluster.LeaderAsync(Cancellation);
        await fork.StartAsync("n1");
        await fork.StartAsync("n3");
        foreach (var (from, to) in new[] { (cluster["n1"], "n3"), (cluster["n2"], "n3"), (fork["n3"], "n2") })
        {
            if (from.Core.Peers.Find(to)?.Link is { } link)
            {
                await Eventually.HoldsAsync("the fork is detected", () => IsRejectedAsync(link));
            }
        }

        await PutAsync(fork, Durability.Quorum);
        Assert.False(fork.Stopped("n1").IsCompleted);
        await PutAsync(cluster, Durability.Quorum);
        Assert.All(cluster.Nodes, node => Assert.Equal(cluster.Members, node.Status.Members.Select(one => one.Member)));
        Assert.DoesNotContain(
            cluster.Running,
            id => cluster.Stopped(id).IsCompleted || cluster[id].Removed.IsCompleted
        );
    }

    [Fact, Long]
    public async Task Old_copy_of_the_only_member_exits_once_the_others_reach_it()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var founders = cluster.Members;
        await PutAsync(cluster, Durability.Quorum);
        await cluster.StopAsync("n1");
        CopyDirectory(cluster.FolderOf("n1"), cluster.FolderOf("copy"));
        await cluster.StartAsync("n1");
        await cluster.JoinAsync("n2", Promotion.Auto, Cancellation);
        await cluster.JoinAsync("n3", Promotion.Auto, Cancellation);
        await Eventually.HoldsAsync(
            "all nodes know of three voters",
            () => cluster.Nodes.All(node => node.Core.Callers.Committed.Configuration.Voters.Count() == 3)
        );
        await cluster.StopAsync("n1");
        Directory.Delete(cluster.FolderOf("n1"), recursive: true);
        Directory.Move(cluster.FolderOf("copy"), cluster.FolderOf("n1"));
        await PutAsync(cluster, Durability.Quorum);

        await cluster.StartAsync("n1", members: founders);

        Assert.Equal(ExitCode.Corrupt, (await cluster.Stopped("n1").WaitAsync(Cancellation)).Code);
        await cluster.StopAsync("n1");
        await PutAsync(cluster, Durability.Quorum);
        Assert.False(cluster.Stopped("n2").IsCompleted || cluster.Stopped("n3").IsCompleted);
    }

    [Fact, Long]
    public async Task Replaced_machine_that_returns_with_a_lagging_voter_exits()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        await using var fork = TestCluster.Make(0);
        await ForkAsync(cluster, fork, isRemoved: false);

        // Both run before either meets the others.
        cluster.Tune = options => options with { Failover = FailoverMode.Manual };
        await cluster.StartAsync("n1");
        await cluster.StartAsync("n2");
        await fork.StartAsync("n1");
        await fork.StartAsync("n3");

        await Eventually.HoldsAsync("the old n1 exits", () => cluster.Stopped("n1").IsCompleted);
        Assert.True(await cluster["n1"].Core.Forks.HasMissedChangeAsync());
        await cluster.StopAsync("n1");
        await cluster["n2"].WaitForAppliedAsync((await PutAsync(fork, Durability.Quorum)).Index, Cancellation);
        Assert.Equal(fork.Members, cluster["n2"].Status.Members.Select(one => one.Member));
        Assert.False(fork.Stopped("n1").IsCompleted);
    }

    [Fact, Long]
    public async Task Learner_that_missed_a_removal_does_not_wait_for_the_hung_voter()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        await cluster.JoinAsync("n4", Promotion.Never, Cancellation);
        await cluster["n4"].WaitForAppliedAsync((await PutAsync(cluster, Durability.All)).Index, Cancellation);
        await cluster.StopAsync("n4");
        var removal = await cluster.ChangeAsync(new MemberChange.Remove("n3"), Cancellation);
        await cluster["n1"].WaitForAppliedAsync(removal.Index, Cancellation);
        await cluster["n2"].WaitForAppliedAsync(removal.Index, Cancellation);
        using var hung = new TcpListener(IPAddress.Loopback, 0);
        hung.Start();
        var address = new PeerAddress("127.0.0.1", ((IPEndPoint)hung.LocalEndpoint).Port);

        await cluster.StartAsync(
            "n4",
            with: options =>
                options with
                {
                    ElectionTimeout = TimeSpan.FromMinutes(30),
                    Route = to => to.Id == "n3" ? address : to.Peer,
                }
        );

        await Eventually.HoldsAsync(
            "n4 catches up",
            () => cluster["n4"].Status.Members.All(one => one.Member.Id != "n3")
        );
    }

    [Theory, Long]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Removal_is_believed_although_known_voters_never_respond(bool oneConfirms)
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var core = cluster["n1"].Core;
        var own = core.Forks.Own with { Newest = null };
        var claim = new MembersReport(own.Index + 100, Committed: default, own.Members.RemoveAt(2));
        var options = new ConsensusOptions
        {
            Self = cluster.Members[0],
            Members = cluster.Members,
            ClusterId = 1,
            ElectionTimeout = TimeSpan.FromMilliseconds(1),
        };
        var never = new TaskCompletionSource<MembersReport?>().Task;
        var confirmation = Task.FromResult<MembersReport?>(claim);
        var detector = new ForkDetector(
            options,
            core.Callers,
            () => own,
            voter => new ScriptedPeer { Report = oneConfirms && voter.Id == "n2" ? confirmation : never },
            TimeProvider.System
        );

        Assert.Equal(ForkVerdict.None, await detector.JudgeAsync(claim).AsTask().WaitAsync(Cancellation));
    }

    [Theory, Long]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public async Task Node_follows_a_move_only_if_it_is_confirmed(bool reachesWitness, bool isEdited)
    {
        await using var cluster = await TestCluster.StartAsync(3);
        await using var fork = TestCluster.Make(0);
        await ForkAsync(cluster, fork, isRemoved: false);
        await fork.StartAsync("n1");
        await fork.StartAsync("n3", with: options => options with { Route = Without("n2") });
        await PutAsync(fork, Durability.Quorum);

        await cluster.StartAsync(
            "n2",
            with: options =>
                options with
                {
                    // An entry that was there before confirms nothing, even if it names the caller.
                    SpecifiedAddresses = fork.Members,
                    EditedMembers = isEdited ? [fork.Members[0]] : [],
                    Route = Without(reachesWitness ? "n1" : "n3"),
                }
        );

        var link = fork["n1"].Core.Peers.Find("n2")!.Link!;
        await Eventually.HoldsAsync(
            "n2 has judged the caller",
            async () =>
            {
                var failure = await Record.ExceptionAsync(() => link.ConfirmAsync(Cancellation).AsTask());
                return reachesWitness || isEdited
                    ? failure is null
                    : failure is not null && cluster["n2"].Status.AddressProblem is not null;
            }
        );
        Assert.True(reachesWitness || isEdited || cluster["n2"].Core.Callers.Find("n1") == cluster.Members[0]);

        // Nothing listens at the former address of n1.
        Func<Member, PeerAddress> Without(string id) => to => to.Id == id ? cluster.Members[0].Peer : to.Peer;
    }

    [Fact, Long]
    public async Task Node_is_rebuilt_after_all_other_founders_were_replaced()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var founders = cluster.Members;
        await cluster.JoinAsync("n4", Promotion.Auto, Cancellation);
        await cluster.JoinAsync("n5", Promotion.Auto, Cancellation);
        await Eventually.HoldsAsync(
            "both vote",
            () => cluster.Nodes.All(node => node.Core.Callers.Committed.Configuration.Voters.Count() == 5)
        );
        foreach (var id in (string[])["n1", "n2"])
        {
            await cluster.ChangeAsync(new MemberChange.Remove(id), Cancellation);
            await cluster.StopAsync(id);
        }

        await cluster["n3"].WaitForAppliedAsync((await PutAsync(cluster, Durability.Quorum)).Index, Cancellation);
        await cluster.StopAsync("n3");
        await (await NodeStorage.OpenAsync(cluster.FolderOf("n3"), founders, rebuild: true)).DisposeAsync();

        await cluster.StartAsync("n3", members: founders);

        await Eventually.HoldsAsync("n3 is rebuilt", () => cluster["n3"].Status.RebuildReason is null);
        Assert.Equal(["n3", "n4", "n5"], cluster["n3"].Core.Peers.VoterNames);
    }

    [Theory, Long]
    [InlineData("compacted")]
    [InlineData("corrupt")]
    public async Task Requested_rebuild_takes_a_node_out_of_a_copy(string what)
    {
        await using var cluster = await TestCluster.StartAsync(3);
        await using var fork = TestCluster.Make(0);
        await ForkAsync(cluster, fork, isRemoved: false);
        var data = cluster.FolderOf("n3");
        Directory.Delete(data, recursive: true);
        Directory.Move(fork.FolderOf("n3"), data);
        if (what == "corrupt")
        {
            File.Delete(Path.Combine(data, "store/CURRENT"));
        }

        await using (var bound = await NodeStorage.OpenAsync(data, cluster.Members))
        {
            bound.Configurations.BeforeCompaction(bound.Log, bound.Log.LastIndex);
            Assert.NotEqual(cluster.Members[0], bound.Newest.Configuration.Find("n1")!.Member);
        }

        await (await NodeStorage.OpenAsync(data, cluster.Members, rebuild: true)).DisposeAsync();
        foreach (var member in cluster.Members)
        {
            await cluster.StartAsync(member.Id);
        }

        await Eventually.HoldsAsync("n3 is rebuilt", () => cluster["n3"].Status.RebuildReason is null);
        Assert.Equal(cluster.Members, cluster["n3"].Status.Members.Select(one => one.Member));
    }

    [Theory, Long]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Node_accepts_added_voters_only_if_they_are_confirmed(bool hasJoin)
    {
        await using var cluster = await TestCluster.StartAsync(3);
        await PutAsync(cluster, Durability.All);
        var founders = cluster.Members;
        await cluster.StopAsync("n3");
        await cluster.JoinAsync("n4", Promotion.Auto, Cancellation);
        await cluster.JoinAsync("n5", Promotion.Auto, Cancellation);
        await Eventually.HoldsAsync(
            "both vote",
            () => cluster.Nodes.All(node => node.Core.Callers.Committed.Configuration.Voters.Count() == 5)
        );
        await cluster.StopAsync("n1");
        await cluster.StopAsync("n2");

        await cluster.StartAsync("n3", members: founders);
        await Eventually.HoldsAsync("n3 rejects them", () => cluster["n3"].Status.AddressProblem is not null);
        Assert.Null(cluster["n3"].Core.Callers.Find("n4"));
        await cluster.StopAsync("n3");

        var current = cluster["n4"].Core.Callers;
        await cluster.StartAsync(
            "n3",
            members: founders,
            with: options =>
                options with
                {
                    IdentifyAtJoin = () => hasJoin ? [Task.FromResult(current.Find("n4"))] : [],
                    EditedMembers = hasJoin ? [] : [.. current.Current.Members.Select(one => one.Member)],
                }
        );

        await cluster["n3"].WaitForAppliedAsync((await PutAsync(cluster, Durability.Quorum)).Index, Cancellation);
        Assert.NotNull(cluster["n3"].Core.Callers.Find("n5"));

        // An unlisted caller that agrees about the members may only act as a read replica.
        var (core, unlisted) = (cluster["n3"].Core, ProcessStamp.Draw(TestCluster.NewMember("n6")));
        var claim = core.Forks.Own with { Leads = false };
        foreach (var channel in (PeerChannel[])[PeerChannel.Questions, PeerChannel.Entries, PeerChannel.Votes])
        {
            var rejection = await core.Clones.AdmitAsync("n6", unlisted, claim, claim.Index, channel, Cancellation);
            Assert.Equal(channel == PeerChannel.Questions, rejection is null);
        }
    }

    private static async Task ForkAsync(TestCluster cluster, TestCluster fork, bool isRemoved)
    {
        // Until the log has a configuration, each node takes the members from its options.
        await cluster.ChangeAsync(new MemberChange.Add(TestCluster.NewMember("n4"), Promotion.Never), Cancellation);
        await cluster.ChangeAsync(new MemberChange.Remove("n4"), Cancellation);
        await PutAsync(cluster, Durability.All);
        foreach (var id in cluster.Running)
        {
            await cluster.StopAsync(id);
        }

        // A copy of n1 forms a majority with n3.
        var copy = TestCluster.NewMember("n1");
        fork.Name(copy, cluster.Members[1], cluster.Members[2]);
        fork.Tune = options => options with { EditedMembers = [copy] };
        foreach (var id in (string[])["n1", "n3"])
        {
            CopyDirectory(cluster.FolderOf(id), fork.FolderOf(id));
            await fork.StartAsync(id);
        }

        // With these entries, the originals' logs still look like a prefix after an election.
        for (var i = 0; i < 5; i++)
        {
            await PutAsync(fork, Durability.Quorum);
        }

        var move = new MemberChange.Alter("n1")
        {
            Url = copy.Url,
            Peer = copy.Peer,
            IsForced = true,
        };
        await fork.ChangeAsync(move, Cancellation);
        await PutAsync(fork, Durability.Quorum);
        if (isRemoved)
        {
            await fork.ChangeAsync(new MemberChange.Remove("n2"), Cancellation);
        }

        await fork["n3"].WaitForAppliedAsync((await PutAsync(fork, Durability.Quorum)).Index, Cancellation);
        await fork.StopAsync("n3");
        await fork.StopAsync("n1");
    }

    private static async Task<bool> IsRejectedAsync(IPeerLink link)
    {
        var failure = await Assert.ThrowsAsync<PeerUnavailableException>(() =>
            link.ConfirmAsync(Cancellation).AsTask()
        );
        return failure.Message.Contains("disagree about the members", StringComparison.Ordinal);
    }

    private static Task<Proposal.Done> PutAsync(TestCluster cluster, Durability durability) =>
        Eventually.HasAsync<Proposal.Done>(
            "a write succeeds",
            async () =>
                await (await cluster.LeaderAsync(Cancellation)).ProposeAsync(
                    TestCluster.Put("a", "1"),
                    durability,
                    Cancellation
                ) as Proposal.Done
        );

    private static void CopyDirectory(string from, string to)
    {
        foreach (var file in Directory.GetFiles(from, "*", SearchOption.AllDirectories))
        {
            var target = Path.Combine(to, Path.GetRelativePath(from, file));
            Directory.CreateDirectory(Path.GetDirectoryName(target)!);
            File.Copy(file, target);
        }
    }
}
