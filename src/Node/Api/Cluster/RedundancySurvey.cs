using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Operations.Supervision;

namespace RaftCluster.Node.Api;

/// <summary>The verdict on the cluster's redundancy, with the members that it is about.</summary>
/// <param name="Members">All of them, read replicas too, each with its zone if that is known.</param>
internal sealed record RedundancyReport(Redundancy Verdict, (string Id, string? Zone)[] Members);

/// <summary>
/// Collects the facts for <see cref="Redundancy"/>, on any node: the members and the layouts from its own log, and each
/// member's state from that member.
/// </summary>
internal sealed class RedundancySurvey(NodeServices node, ViewSource fetch)
{
    /// <summary>A member is silent when the leader has not heard from it for this many election timeouts.</summary>
    private const int MaxSilentTimeouts = 5;

    private const string NoLeader = "no leader has confirmed this node's view of the cluster";
    private const string Behind = "has not caught up with the leader";
    private const string Stopping = "this node is shutting down";

    /// <summary>Surveys start at least this far apart, because anybody can cause one through <c>/readyz</c>.</summary>
    private static readonly TimeSpan _spacing = TimeSpan.FromMilliseconds(200);

    /// <summary>How long a scrape of the metrics waits for a survey before it takes the previous one.</summary>
    private static readonly TimeSpan _scrapeWait = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();

    /// <summary>The survey that has yet to start; null if no caller waits for one.</summary>
    private Task<RedundancyReport>? _nextSurvey;
    private long? _startedAt;
    private volatile RedundancyReport? _finished;

    /// <summary>
    /// Returns a survey that starts after this call. An earlier one could say yes although the caller has just stopped
    /// another node. Callers that arrive until it starts share it.
    /// </summary>
    public Task<RedundancyReport> TakeAsync()
    {
        lock (_gate)
        {
            return _nextSurvey ??= StartAsync(
                _startedAt is { } last ? _spacing - node.Time.GetElapsedTime(last) : default
            );
        }
    }

    /// <summary>For the leader's metrics; null on any other node. It is true unless a survey has succeeded.</summary>
    public async ValueTask<bool?> IsDegradedAsync(CancellationToken cancellation)
    {
        if (node.Consensus.Leadership.Role != Role.Leader)
        {
            _finished = null;
            return null;
        }

        Task survey = TakeAsync();
        await survey
            .WaitAsync(_scrapeWait, node.Time, cancellation)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return survey.IsFaulted || (_finished?.Verdict.IsDegraded ?? true);
    }

    private async Task<RedundancyReport> StartAsync(TimeSpan pause)
    {
        await Task.Delay(pause > TimeSpan.Zero ? pause : TimeSpan.Zero, node.Time)
            .ConfigureAwait(ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.ContinueOnCapturedContext);
        lock (_gate)
        {
            (_nextSurvey, _startedAt) = (null, node.Time.GetTimestamp());
        }

        return _finished = await SurveyAsync();
    }

    private async Task<RedundancyReport> SurveyAsync()
    {
        var before = node.Consensus.Status;
        if (before.Leader is null || node.Health.IsStopping)
        {
            return InDoubt(before, node.Health.IsStopping ? Stopping : NoLeader);
        }

        // After the confirmation, this node has applied every committed change of the members and the layouts.
        using var limit = new CancellationTokenSource(MemberSurvey.TimeLimit, node.Time);
        var confirming = node.Gate.ConfirmAsync(limit.Token).AsTask();
        var replies = await Task.WhenAll(
            before
                .Members.Where(one => !one.Configured.IsReplica)
                .Select(one => MemberSurvey.QueryAsync(node, one, fetch))
        );
        var isConfirmed = await confirming == ReadGateResult.Open;
        var status = node.Consensus.Status;
        var views = replies
            .Where(reply => reply.View is not null)
            .ToDictionary(
                reply => reply.Status.Member.Id,
                reply => JsonSerializer.Deserialize(reply.View, MemberViewJson.Default.MemberView)!
            );

        // A survey may outlive its callers, and must not read the store of a node that has stopped since.
        if (node.Health.IsStopping)
        {
            return InDoubt(status, Stopping);
        }

        if (!isConfirmed || views.GetValueOrDefault(status.Leader?.Id ?? "") is not { Role: "leader" } leader)
        {
            return InDoubt(status, NoLeader);
        }

        return status.Configuration == before.Configuration && status.IsConfigurationCommitted
            ? ReportOf(status, views, leader, before.CommitIndex)
            : InDoubt(status, "the members are changing");
    }

    private static IEnumerable<ConfiguredMember> WithoutReplicas(ConsensusStatus status) =>
        status.Members.Select(member => member.Configured).Where(member => !member.IsReplica);

    private static RedundancyReport InDoubt(ConsensusStatus status, string doubt) =>
        new(
            new Redundancy([.. WithoutReplicas(status).Select(one => new MemberFacts(one.Id, one.IsVoter))], [], doubt),
            [.. status.Members.Select(member => (member.Member.Id, member.Configured.Zone))]
        );

    private RedundancyReport ReportOf(
        ConsensusStatus status,
        Dictionary<string, MemberView> views,
        MemberView leader,
        long committed
    )
    {
        var facts = WithoutReplicas(status)
            .Select(member => FactsOf(member, views.GetValueOrDefault(member.Id), leader, committed));
        return new(
            new Redundancy([.. facts], node.Leaderless?.ShardedTables() ?? []),
            [.. status.Members.Select(member => (member.Member.Id, ZoneOf(member.Configured)))]
        );

        string? ZoneOf(ConfiguredMember member) =>
            node.Leaderless?.ZoneOf(member.Id) ?? views.GetValueOrDefault(member.Id)?.Zone ?? member.Zone;
    }

    private MemberFacts FactsOf(ConfiguredMember member, MemberView? view, MemberView leader, long committed)
    {
        // A learner reports no replica until the others know its disk, and so whether it has lost writes that it
        // coordinated.
        var isUnannounced = !member.IsVoter && view is { Copy: null };
        var hasLeaderlessTables = node.Leaderless?.Tables.Leaderless.Count > 0;
        return new(member.Id, member.IsVoter)
        {
            Trouble = TroubleOf(view, leader, committed) ?? (isUnannounced && hasLeaderlessTables ? Behind : null),
            IsDiskLow = view?.Disk?.Low == true,
            IsOutgoing = member.IsOutgoing,
            // The leader records a new disk only a moment after its first response.
            Disk = ulong.TryParse(view?.Copy?.Disk, NumberStyles.HexNumber, CultureInfo.InvariantCulture, out var disk)
                ? disk
                : node.Leaderless?.RecordedDiskOf(member.Id) ?? 0,
            IsIncomplete = view?.IncompleteCopies > 0 || (member.IsVoter && view?.Copy?.Unfilled > 0),
            HasUndeliveredRows = view?.Copy?.Undelivered == true,
            IsDeliveryUnknown = hasLeaderlessTables && (isUnannounced || view is null or { Stopping: true }),
            BrokenLinks = view?.BrokenLinks ?? [],
        };
    }

    /// <summary>
    /// <paramref name="committed"/> is this node's commit index from before the survey. If the leader does not say who
    /// has caught up, as in an unfinished upgrade, a member must have reached it.
    /// </summary>
    private string? TroubleOf(MemberView? view, MemberView leader, long committed)
    {
        var link = leader.Members?.FirstOrDefault(member => member.Id == view?.Node);
        var maxSilenceMs = MaxSilentTimeouts * node.Options.ElectionTimeout.TotalMilliseconds;
        return view switch
        {
            null => "does not respond",
            { Stopping: true } => "is shutting down",
            { Rebuilding: not null } => "is being rebuilt",
            { DiskHealth: "stalled" } => "has a stalled disk",
            _ when view.Node == leader.Node => null,
            // An unknown time (null) counts as too large.
            _ when view.Leader?.Id != leader.Node
                    || view.LeaderUnreachable is not null
                    || !(link?.LastContactMs <= maxSilenceMs) => "has no contact with the leader",
            _ when view.AppliedIndex == 0 || !(link.CaughtUp ?? view.LastIndex >= committed) => Behind,
            _ => null,
        };
    }
}

/// <summary>The fields of a member's view of the cluster that decide whether the cluster can rely on it.</summary>
internal sealed record MemberView(
    string? Node,
    string? Role,
    MemberView.Link? Leader,
    string? LeaderUnreachable,
    long LastIndex,
    long AppliedIndex,
    string? Rebuilding,
    MemberView.Space? Disk,
    string? DiskHealth,
    int IncompleteCopies,
    MemberView.Link[]? Members,
    bool Stopping,
    string? Zone,
    string[]? BrokenLinks,
    MemberView.Replica? Copy
)
{
    internal sealed record Link(string? Id, bool? CaughtUp, long? LastContactMs);

    internal sealed record Space(bool Low);

    internal sealed record Replica(string? Disk, int Unfilled, bool Undelivered);
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(MemberView))]
internal sealed partial class MemberViewJson : JsonSerializerContext;
