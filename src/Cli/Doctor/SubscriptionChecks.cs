using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>The doctor's checks of the subscriptions, with the same thresholds as the alerts.</summary>
internal static class SubscriptionChecks
{
    private const string Check = "subscriptions";
    private const double MaxLagSeconds = 600;
    private const double MaxFailingSeconds = 3600;

    // History is held for a subscription only up to a maximum age. Beyond this fraction of it, a loss is near.
    private const double MaxHoldFraction = 0.8;

    /// <summary>
    /// Fetches the subscriptions from the leader, and checks them. If that fails or times out, as with a token that
    /// may not see them, there is no finding.
    /// </summary>
    internal static async Task<IEnumerable<Finding>> RunAsync(
        RaftClusterClient client,
        TimeSpan timeLimit,
        CancellationToken cancellation
    )
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(timeLimit);
        try
        {
            return Of(await client.Subscriptions.ListAsync(limit.Token));
        }
        catch (Exception failed)
            when (failed is RaftClusterException or OperationCanceledException && !cancellation.IsCancellationRequested)
        {
            return [];
        }
    }

    internal static IEnumerable<Finding> Of(IReadOnlyList<SubscriptionStatus> subscriptions)
    {
        List<Finding> findings = [.. subscriptions.SelectMany(Of)];
        return findings.Count == 0 && subscriptions.Count > 0
            ? [new Finding(Severity.Good, Check, Node: null, $"all subscriptions keep up: {subscriptions.Count}")]
            : findings;
    }

    private static IEnumerable<Finding> Of(SubscriptionStatus status)
    {
        var name = status.Name;
        if (status.State == SubscriptionState.Lost)
        {
            yield return Found(
                Severity.Critical,
                $"{name} delivers nothing, because history that it needs is gone: {status.Reason}",
                status.Definition.On is [ChangeKind.Expire]
                    ? $"Run 'raftctl subscription replay {name}' with --from and the oldest revision that it accepts."
                    : $"Run 'raftctl subscription replay {name}' with --from 0 for all rows, or with --from now."
            );
        }
        else if (status.State == SubscriptionState.Paused)
        {
            yield return Found(
                Severity.Warning,
                $"{name} is paused: {status.Reason}",
                $"raftctl subscription resume {name}"
            );
        }
        else if (status.FailingSeconds is { } failing && failing > MaxFailingSeconds)
        {
            yield return Found(
                Severity.Warning,
                $"{name} has had no successful delivery for {SubscriptionText.Time(failing)}: {status.LastFailure}",
                $"Fix the webhook receiver or the workers. 'raftctl subscription resume {name}' then retries at once."
            );
        }
        else if (status.Lag.Seconds > MaxLagSeconds)
        {
            yield return Found(
                Severity.Warning,
                $"{name} is {SubscriptionText.Time(status.Lag.Seconds)} behind",
                "See docs/runbooks/RaftClusterSubscriptionLagging.md"
            );
        }
        else if (status is { FailingSeconds: not null, LastFailure: { } failure })
        {
            yield return Found(
                Severity.Note,
                $"the deliveries of {name} fail: {failure}",
                "The node retries them. If that lasts, fix the webhook receiver or the workers."
            );
        }

        if (status.Held is { } held && held.Seconds > held.LimitSeconds * MaxHoldFraction)
        {
            yield return Found(
                Severity.Critical,
                $"{name} will lose undelivered changes to compaction in "
                    + $"{SubscriptionText.Time(Math.Max(0, held.LimitSeconds - held.Seconds))}",
                "Let the subscription catch up, or raise its 'hold', the time for which history is "
                    + "retained for it. See docs/runbooks/RaftClusterSubscriptionHoldEnding.md"
            );
        }

        if (status.Dead > 0)
        {
            yield return Found(
                Severity.Warning,
                $"{name} has dead letters: {status.Dead}",
                $"'raftctl subscription dead {name}' shows them, and 'replay {name} --dead' delivers them again."
            );
        }
    }

    private static Finding Found(Severity severity, string what, string advice) =>
        new(severity, Check, Node: null, RowText.Printable(what), advice);
}
