using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Changes;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Builds the status that the API and the metrics report for a subscription. It reads the ledger, which is the leader's
/// delivery state, and the ledger's window, which has the unfinished events in memory.
/// </summary>
internal static class StatusBuilder
{
    /// <summary>Call it under the lock of the ledger.</summary>
    public static SubscriptionStatus Of(Subscription subscription, Ledger ledger, IRowReader rows, DateTimeOffset now)
    {
        // The oldest revision that is not finished. Delivering it needs the rows before it too, so the history is held
        // from next - 1.
        var next = ledger.Window.Next;
        var events = ledger.Window.Events;
        var revisionsBehind = Math.Max(0, rows.Gaps.Count(after: next - 1, rows.Position.Revision));
        var isLost = !EventRenderer.HasRevision(rows, next);
        var since = TimeOfOldestChange(ledger.Window, rows, isInHistory: revisionsBehind > 0 && !isLost);
        var seconds = since is { } time ? SecondsOf(now - UnixTime.FromMicroseconds(time)) : 0;
        // FailingSince is when the current series of failures began; 0 if the last attempt succeeded.
        var failing = now - DateTimeOffset.FromUnixTimeMilliseconds(ledger.FailingSince);
        // A letter that is out of attempts only blocks its key.
        var replaying = ledger.Window.Letters.Count(static letter => !letter.IsOutOfAttempts);
        var status = new SubscriptionStatus
        {
            Name = subscription.Name,
            Revision = subscription.Revision,
            Definition = JsonElement.Parse(subscription.DefinitionJson),
            Owner = subscription.Owner.Token,
            Exclusive = subscription.Owner is { IsExclusive: true, Token: not null } ? true : null,
            State = ledger.PauseReason is null ? SubscriptionState.Active : SubscriptionState.Paused,
            Reason = ledger.PauseReason ?? ledger.BlockReason,
            Next = next,
            Lag = new SubscriptionLag(revisionsBehind, seconds),
            Open = events.Count(),
            Claimed = events.Count(static pending => pending.IsClaimed),
            Retrying = events.Count(static pending => pending.HasFailed),
            Dead = subscription.Letters.Stored.Count,
            DeadBytes = subscription.Letters.Stored.Bytes,
            Replaying = replaying > 0 ? replaying : null,
            Held =
                revisionsBehind > 0
                    ? new HistoryHeld(next - 1, seconds, subscription.Definition.Hold.TotalSeconds)
                    : null,
            FailingSeconds = ledger.FailingSince > 0 && events.Any() ? SecondsOf(failing) : null,
            LastFailure = ledger.LastFailure,
            Attempts = new AttemptCounts(ledger.Delivered, ledger.Failed, ledger.DeadLettered),
        };
        return WithLoss(status, isLost, rows);
    }

    /// <summary>
    /// When the oldest unfinished change was made, in microseconds since 1970: from the window if it is there, and
    /// otherwise from the history. Null if neither has it.
    /// </summary>
    private static long? TimeOfOldestChange(EventWindow window, IRowReader rows, bool isInHistory)
    {
        if (window.Oldest is { Metadata: { } metadata } oldest && oldest.Position.Revision == window.Next)
        {
            return metadata.Time;
        }

        return isInHistory ? ChangeTimes.Of(rows, window.Next) : null;
    }

    /// <summary>Marks a status as lost if the position is unknown, or if the history at it was dropped.</summary>
    private static SubscriptionStatus WithLoss(SubscriptionStatus status, bool isLost, IRowReader rows)
    {
        var next = status.Next;
        if (next == SubscriptionProgress.Unknown.Next)
        {
            const string Reason = "the backup does not record the subscription's position at the restored revision";
            return status with { State = SubscriptionState.Lost, Reason = Reason, Held = null };
        }

        return !isLost
            ? status
            : status with
            {
                State = SubscriptionState.Lost,
                Reason =
                    $"revisions {next} to {rows.OldestRevision} were dropped from the history before they "
                    + $"were delivered",
                Held = null,
                Missed = new MissedRevisions(next, rows.OldestRevision),
            };
    }

    private static double SecondsOf(TimeSpan time) => Math.Round(Math.Max(0, time.TotalSeconds), 3);
}
