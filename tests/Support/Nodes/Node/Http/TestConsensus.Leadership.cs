using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Node.Http;

/// <content>Who leads, as a test wants it.</content>
internal sealed partial class TestConsensus
{
    /// <summary>Whether an operator drained this node.</summary>
    public bool IsDrained { get; private set; }

    /// <summary>Why nothing can be done about who leads; null when everything can.</summary>
    public string? LeadershipRefusal { get; set; }

    /// <summary>Whether such a refusal comes after an election has begun.</summary>
    public bool HasCampaign { get; set; }

    /// <summary>What a drain must wait for.</summary>
    public Task<LeadershipResult>? EarlierHandOver { get; set; }

    /// <summary>Whether it has a write that another node forwarded tried again, as a real leader does.</summary>
    public bool LeadsSoon { get; set; }

    public ValueTask<bool> LeadsSoonAsync(CancellationToken cancellation) => new(LeadsSoon);

    public ValueTask<LeadershipResult> HandOverAsync(string? to, CancellationToken cancellation)
    {
        if (Leadership.Role != Role.Leader)
        {
            return Result(new LeadershipResult.NotLeader());
        }

        var heir = to is null ? Peers.FirstOrDefault() : Peers.Find(peer => peer._self.Id == to);
        if (LeadershipRefusal is not null || heir is null)
        {
            return Result(
                new LeadershipResult.Rejected(LeadershipRefusal ?? $"{to} is no member") { HasCampaign = HasCampaign }
            );
        }

        lock (_applying)
        {
            heir.Lead();
            Leadership = new LeadershipInfo(Role.Follower, heir._self, heir.Leadership.Term);
        }

        return Result(new LeadershipResult.Done(heir._self));
    }

    public ValueTask<LeadershipResult> FailOverAsync(CancellationToken cancellation)
    {
        if (LeadershipRefusal is { } why)
        {
            return Result(new LeadershipResult.Rejected(why) { HasCampaign = HasCampaign });
        }

        Lead();
        return Result(new LeadershipResult.Done(_self));
    }

    public ValueTask<LeadershipResult> DrainAsync(bool drained, CancellationToken cancellation)
    {
        if (EarlierHandOver is { } earlier)
        {
            return new(earlier.WaitAsync(cancellation));
        }

        if (LeadershipRefusal is { } why)
        {
            return Result(new LeadershipResult.Rejected(why));
        }

        IsDrained = drained;
        return Result(new LeadershipResult.Done(Leadership.Leader));
    }

    public ValueTask WaitForChangeAsync(Member? known, TimeSpan limit, CancellationToken cancellation) =>
        Leadership.Leader == known ? new ValueTask(WaitShortlyAsync(limit, cancellation)) : default;

    private static ValueTask<LeadershipResult> Result(LeadershipResult result) => ValueTask.FromResult(result);

    private async Task WaitShortlyAsync(TimeSpan limit, CancellationToken cancellation)
    {
        try
        {
            await Changed.Next.WaitAsync(limit, time, cancellation);
        }
        catch (TimeoutException)
        {
            // Nothing changed.
        }
    }
}
