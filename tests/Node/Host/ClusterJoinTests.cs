using System.Collections.Immutable;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Host;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Host;

/// <summary>Empty nodes with <c>--join</c> look for their cluster.</summary>
public sealed class ClusterJoinTests
{
    private readonly ImmutableArray<Member> _members = TestNode.Members(3);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Empty_majority_waits_for_the_restored_node(bool leads)
    {
        var (second, third) = (new LogLines(), new LogLines());
        Task<Uri?>[] found = [FindAsync(_members[1], second), FindAsync(_members[2], third)];
        await second.WhenLoggedAsync("a response from n1, which");
        await third.WhenLoggedAsync("a response from n1, which");

        await using var restored = await TestNode.StartAsync(
            _members[0],
            [_members[0]],
            history: new History(ClusterId: 7, Epoch: 2),
            beforeListening: consensus => consensus.Do(Entries.Put("a"))
        );
        if (leads)
        {
            restored.Consensus.Lead();
        }

        Assert.All(await Task.WhenAll(found), url => Assert.Equal(_members[0].Url, url));
    }

    [Fact]
    public async Task First_start_waits_until_all_members_respond()
    {
        var log = new LogLines();
        var found = FindAsync(_members[2], log);
        await using var first = await TestNode.StartAsync(_members[0], _members);
        await log.WhenLoggedAsync("a response from n2, which");

        await using var second = await TestNode.StartAsync(_members[1], _members);

        Assert.Null(await found);
    }

    [Theory]
    [InlineData("raft", 1, "no room")]
    [InlineData("other", 1, "n2 can't join: the cluster is 'raft', not 'other'")]
    [InlineData("other", 2, "n2 can't join: the cluster is 'raft', not 'other'")]
    public async Task Node_asks_to_be_added_only_to_the_cluster_that_it_names(string name, int urls, string reason)
    {
        await using var leader = await TestNode.StartAsync(_members[0], [_members[0]]);
        leader.Consensus.Lead();
        var wasAsked = false;
        leader.Consensus.AnswerToChange = change =>
        {
            wasAsked |= change is MemberChange.Add;
            return new MembershipResponse.Rejected(MembershipRejection.WouldLoseQuorum, "no room");
        };

        var fault = await JoinAsync(options =>
            options with
            {
                Cluster = name,
                Join = [.. new[] { _members[0].Url, _members[2].Url }.Take(urls)],
            }
        );

        Assert.Equal(name == "raft", wasAsked);
        Assert.Contains(reason, fault!.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Node_does_not_ask_a_cluster_below_the_floor_to_add_it()
    {
        // A leader of this release lists no members below the floor, so a plain server stands for an older one.
        List<string> requests = [];
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls(_members[0].Url.ToString());
        await using var older = builder.Build();
        older.Run(http =>
        {
            requests.Add(http.Request.Method);
            return http.Response.WriteAsync(
                """{"cluster":"raft","clusterId":"0000000000000007","epoch":1,"members":[],"stateVersion":9}"""
            );
        });
        await older.StartAsync(TestContext.Current.CancellationToken);

        var fault = await JoinAsync(options => options);

        Assert.Equal(["GET"], requests);
        Assert.Contains("the cluster has state version 9", fault!.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, true, "no room")]
    [InlineData(true, true, "no room")]
    [InlineData(true, false, "taken")]
    public async Task Successor_waits_until_the_leader_has_missed_a_dead_member(
        bool hasName,
        bool replaces,
        string reason
    )
    {
        await using var leader = await TestNode.StartAsync(_members[0], [_members[0]]);
        leader.Consensus.Lead();
        var taken = hasName ? MembershipRejection.MemberExists : MembershipRejection.AddressTaken;
        var additions = 0;
        leader.Consensus.AnswerToChange = change =>
            change is MemberChange.Add && ++additions > 1
                ? new MembershipResponse.Rejected(MembershipRejection.WouldLoseQuorum, "no room")
                : new MembershipResponse.Rejected(taken, "taken");

        var fault = await JoinAsync(options =>
            options with
            {
                ReplaceDeadVoters = replaces ? TimeSpan.FromMinutes(10) : null,
                ElectionTimeout = TimeSpan.FromMinutes(1),
            }
        );

        Assert.Contains(reason, fault!.Message, StringComparison.Ordinal);
    }

    private async Task<StartFault?> JoinAsync(Func<NodeOptions, NodeOptions> change)
    {
        using var directory = new TemporaryFolder();
        Assert.Null(DataFolder.Open(directory.Path, out var opened));
        using var folder = opened!;
        var options = new NodeOptions
        {
            Node = _members[1].Id,
            Data = directory.Path,
            Http = _members[1].Url,
            Peer = _members[1].Peer,
            Members = [],
            ClusterId = TestNode.ClusterId,
            Join = [_members[0].Url],
        };

        return await ClusterJoin.RunAsync(
            change(options),
            folder,
            TimeProvider.System,
            new LogLines(),
            TestContext.Current.CancellationToken
        );
    }

    private Task<Uri?> FindAsync(Member self, LogLines log) =>
        ClusterSearch.FindAsync(
            new NodeOptions
            {
                Node = self.Id,
                Data = "unused",
                Http = self.Url,
                Peer = self.Peer,
                Members = _members,
                Join = [_members[0].Url],
                ClusterId = TestNode.ClusterId,
            },
            TimeProvider.System,
            log,
            TestContext.Current.CancellationToken
        );
}
