using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Consensus;

namespace RaftCluster.Tests.Node.Http.Members;

/// <summary>
/// Runs each command that changes members or leadership by mistake. None may lose a write or the quorum, and afterwards
/// each member is healthy, or <c>doctor</c> names it.
/// </summary>
public sealed class AdminSweepTests
{
    /// <summary>A case mostly waits for timeouts.</summary>
    private const int CasesAtOnce = 6;

    private static readonly string[] _groups = ["member", "leader", "failover", "node", "upgrade", "rolling-restart"];
    private static readonly string[] _readOnly = ["member list", "leader show", "node can-stop"];

    // ID is the wrong member, URL and PEER are unused addresses, and TAKEN is another member's peer address.
    private static readonly (string Name, string Arguments)[] _commands =
    [
        ("member add", "ID URL PEER"),
        ("member add", "n9 URL PEER"),
        ("member promote", "ID"),
        ("member demote", "ID"),
        ("member move", "ID --url URL --peer PEER"),
        ("member move", "ID --peer TAKEN"),
        ("member set", "ID --priority 1000"),
        ("member remove", "ID"),
        ("member remove", "ID --dead"),
        ("member replace", "ID n9 URL PEER --within 1ms"),
        ("leader transfer", "ID"),
        ("failover", "--to ID"),
        ("node drain", "ID"),
        ("node undrain", "ID"),
        ("upgrade finish", ""),
        ("rolling-restart", "--exec false --within 1s --skip ID --yes"),
    ];

    private enum Situation
    {
        Twice,
        OnTwoMembers,
        Interrupted,
        OtherIsDown,
        OtherIsPartitioned,
        CutOfLeaderAndFollower,
        CutOfLeaderAndOther,
        CutOfFollowers,
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static IEnumerable<Case> Cases =>
        from command in _commands
        from situation in Enum.GetValues<Situation>()
        from isOnLeader in (bool[])[false, true]
        where !isOnLeader || command.Arguments.Contains("ID", StringComparison.Ordinal)
        select new Case($"{command.Name} {command.Arguments}".TrimEnd(), situation, isOnLeader);

    [Fact]
    public void Each_command_for_members_or_leadership_has_a_case()
    {
        var commands = CommandTree
            .Root()
            .Subcommands.Where(group => _groups.Contains(group.Name))
            .SelectMany(group =>
                group.Subcommands.Select(one => $"{group.Name} {one.Name}").DefaultIfEmpty(group.Name)
            );

        Assert.Equal(commands.Except(_readOnly).ToHashSet(), _commands.Select(command => command.Name).ToHashSet());
    }

    [Fact, Essential]
    public Task Sampled_mistakes_lose_no_write_and_no_quorum() =>
        RunAsync(new Random((int)Seeds.Seed).GetItems(Cases.ToArray(), 2));

    [Theory, Long]
    [InlineData(false)]
    [InlineData(true)]
    public Task No_mistake_loses_a_write_or_the_quorum(bool isOnLeader) =>
        RunAsync(Cases.Where(one => one.IsOnLeader == isOnLeader));

    [Fact, Long]
    public async Task Move_that_loses_the_quorum_needs_force()
    {
        await using var cluster = new AdminCluster();
        var roles = await StartAsync(cluster);
        await cluster.StopAsync(roles[2]);
        var (leader, unused) = (cluster.Nodes[roles[0]], TestCluster.NewMember("n9").Peer);
        var move = $"member move {roles[1]} --peer {unused}";

        var (_, rejection) = await cluster.RunAsync($"{move} --timeout 1m", roles, Cancellation);

        Assert.Contains("use --force", rejection, StringComparison.Ordinal);
        await Eventually.HoldsAsync(
            "the forced move is in the log",
            async () =>
            {
                await cluster.RunAsync($"{move} --force --timeout 3s", roles, Cancellation);
                return leader.Core.Callers.Current.Members.Any(member => member.Member.Peer == unused);
            }
        );
    }

    private static Task RunAsync(IEnumerable<Case> cases) =>
        Parallel.ForEachAsync(
            cases,
            new ParallelOptions { MaxDegreeOfParallelism = CasesAtOnce, CancellationToken = Cancellation },
            async (one, _) => await RunAsync(one)
        );

    /// <returns>The leader, the follower, and the other follower.</returns>
    private static async Task<string[]> StartAsync(AdminCluster cluster)
    {
        foreach (var member in cluster.Nodes.Members)
        {
            await cluster.StartAsync(member.Id);
        }

        await cluster.Nodes.CountAsync();
        await RequireAsync(cluster, "put before 1", "a new cluster");
        var leader = (await cluster.Nodes.LeaderAsync(Cancellation)).Status.Self.Id;
        return [.. cluster.Nodes.Running.OrderBy(id => id != leader)];
    }

    private static async Task RunAsync(Case one)
    {
        await using var cluster = new AdminCluster();
        var roles = await StartAsync(cluster);
        await PrepareAsync(cluster, one.Situation, roles);
        var wrong = roles[one.IsOnLeader ? 0 : 1];
        string[] targets = one.Situation switch
        {
            Situation.Twice => [wrong, wrong],
            Situation.OnTwoMembers => [wrong, roles[2]],
            _ => [wrong],
        };
        var story = $"{one} with {string.Join(' ', roles)}";
        foreach (var target in targets)
        {
            var unused = TestCluster.NewMember("n9");
            var command = one
                .Command.Replace("ID", target, StringComparison.Ordinal)
                .Replace("URL", unused.Url.ToString(), StringComparison.Ordinal)
                .Replace("PEER", unused.Peer.ToString(), StringComparison.Ordinal)
                .Replace(
                    "TAKEN",
                    cluster.Nodes.Members.Single(member => member.Id == roles[2]).Peer.ToString(),
                    StringComparison.Ordinal
                );
            using var interrupt = new CancellationTokenSource(
                one.Situation == Situation.Interrupted ? 20 : Timeout.Infinite
            );
            var (code, text) = await cluster.RunAsync($"{command} --timeout 4s", roles, interrupt.Token);
            story += $"\n{command}: {text}";
            Assert.True(code != RaftCluster.Cli.ExitCodes.Usage, story);
        }

        await RequireAsync(cluster, "put after 2", story);
        cluster.Network.Mend();
        if (one.Situation == Situation.OtherIsDown)
        {
            await cluster.StartAsync(roles[2]);
        }

        Assert.Equal("1", await RequireAsync(cluster, "get before", story));
        Assert.Equal("2", await RequireAsync(cluster, "get after", story));
        foreach (var id in roles)
        {
            await Eventually.HoldsAsync(
                $"{id} is healthy or reported: {story}",
                () => IsHealthyOrReportedAsync(cluster, id)
            );
        }
    }

    private static async Task PrepareAsync(AdminCluster cluster, Situation situation, string[] roles)
    {
        switch (situation)
        {
            case Situation.OtherIsDown:
                await cluster.StopAsync(roles[2]);
                break;
            case Situation.OtherIsPartitioned:
                cluster.Network.Cut(roles[2]);
                break;
            case Situation.CutOfLeaderAndFollower:
                cluster.Network.Cut(roles[0], roles[1]);
                break;
            case Situation.CutOfLeaderAndOther:
                cluster.Network.Cut(roles[0], roles[2]);
                break;
            case Situation.CutOfFollowers:
                cluster.Network.Cut(roles[1], roles[2]);
                break;
        }
    }

    /// <summary>Repeats a command at the leader until it succeeds, and returns its output.</summary>
    private static Task<string> RequireAsync(AdminCluster cluster, string command, string story) =>
        Eventually.HasAsync(
            $"'{command}' succeeds: {story}",
            async () =>
                LeaderOf(cluster) is { } leader
                && await cluster.RunAsync($"{command} --timeout 2s", [leader], Cancellation) is (0, var text)
                    ? text.Trim()
                    : null
        );

    private static string? LeaderOf(AdminCluster cluster) =>
        Array.Find(cluster.Nodes.Running, id => cluster.Nodes[id].LedTerm != 0);

    private static async Task<bool> IsHealthyOrReportedAsync(AdminCluster cluster, string id)
    {
        if (LeaderOf(cluster) is not { } leader)
        {
            return false;
        }

        if (cluster.Nodes[leader].Core.Callers.Find(id) is not { } listed)
        {
            return true;
        }

        if (cluster.Nodes.Members.Contains(listed))
        {
            return cluster.Nodes.Rows(id).Applied == cluster.Nodes.Rows(leader).Applied;
        }

        var (code, text) = await cluster.RunAsync("doctor --json --timeout 2s", [leader], Cancellation);
        return code != 0 && text.Contains(listed.Url.Authority, StringComparison.Ordinal);
    }

    private sealed record Case(string Command, Situation Situation, bool IsOnLeader);
}
