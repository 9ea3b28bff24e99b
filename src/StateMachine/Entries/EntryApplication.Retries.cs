using System.Text;
using RaftCluster.StateMachine.Idempotency;

namespace RaftCluster.StateMachine;

// EntryApplication applies log entries to the rows. This part keeps a request with an idempotency key from being
// applied twice: in this cluster by its stored outcome, and across sites by its Receipt.
internal sealed partial class EntryApplication
{
    private bool _hasWrittenSharedRows;

    /// <summary>Returns the outcome of an earlier attempt, or rejects a reused key; null if the key is new.</summary>
    private Outcome? Replay(in AppliedPosition position, IdempotencyOptions key)
    {
        var stored = _storedOutcomes.Find(key, position.Time);
        var first = stored?.RequestHash == key.RequestHash ? stored.Outcome : null;
        if (key.Attempt.MarkerDelta != 0 && first is Outcome.Written marker)
        {
            _storedOutcomes.Count(key, position.Time, marker);
        }
        else if (_shared.Failovers.MayCover(key.Attempt, _rules) && (first is null || !stored!.IsShared))
        {
            // An attempt that has changed nothing here may have been followed by one that another site has applied.
            first = FindReceipt(key, position.Time) ?? first;
        }

        return first is not null ? new Outcome.Replayed(position.Revision, first)
            : stored is not null ? new Outcome.KeyReused(position.Revision)
            : null;
    }

    // Apart from its caller, so that other writes allocate no closure.
    private Outcome? FindReceipt(IdempotencyOptions key, long now) =>
        Receipt.Find(
            key,
            _shared.Failovers,
            other => (other.Key is [Receipt.KeyPrefix, ..] ? _receipts : _storedOutcomes).Find(other, now)
        );

    /// <summary>
    /// Rejects a retry whose first attempt may have been applied without a record here. Its outcome may have been
    /// evicted, left behind by a forced failover, or missing from a copy. This comes before conditions and fences,
    /// whose failure would tell the client that nothing was applied.
    /// </summary>
    private Outcome.Failed? FindDoubt(in AppliedPosition position, in TransactionView view, IdempotencyOptions key)
    {
        if (key.Attempt.FirstTriedAt == 0)
        {
            return null;
        }

        var since = key.Attempt.EarliestStart;
        if (
            _rules.TracksEvictions
            && (
                _rows.EvictedUntil >= since
                || _storedOutcomes.MayHaveExpired(since, key, position.Time)
                || _receipts.MayHaveExpired(since, key, position.Time)
            )
        )
        {
            return new Outcome.Failed(position.Revision, FailureKind.InDoubt, Operation: -1, Detail: "");
        }

        var written = view.Kind switch
        {
            CommandKind.Transaction => view.Transaction!.Then.Concat(view.Transaction.Else)
                .SelectMany(static operation => operation.Touches())
                .Where(static keys => keys.Writes),
            CommandKind.Clear => [],
            CommandKind.Put or CommandKind.Delete =>
            [
                TouchedKeys.Row(Encoding.UTF8.GetString(view.Table), view.Key.ToArray(), writes: true),
            ],
            _ =>
            [
                new TouchedKeys(Encoding.UTF8.GetString(view.Table), default, ReadOnlyMemory<byte>.Empty, Writes: true),
            ],
        };
        foreach (var site in _shared.Failovers.SitesInDoubt(key.Attempt.FirstTriedAt))
        {
            if (
                site != _shared.LocalSiteName
                && written.Any(keys =>
                    _shared.Find(keys.Table) is { } table
                    && table.Sites.Contains(site)
                    && !_shared.Failovers.WasAlwaysHome(
                        _shared.LocalSiteName,
                        table,
                        keys.End is null ? keys.Start.ToArray() : null
                    )
                )
            )
            {
                return new Outcome.Failed(position.Revision, FailureKind.InDoubt, Operation: -1, site);
            }
        }

        var copies = !_rules.RecognizesMarkedRetries
            ? null
            : new Overlay(_rows, position).Find(SystemTables.Sites, RecentCopies.Key);
        return
            copies is not null
            && RecentCopies.FindSource(copies, written.Select(static keys => keys.Table), key, position.Time)
                is { } source
            ? new Outcome.Failed(position.Revision, FailureKind.InDoubt, Operation: -1, source)
            : null;
    }

    private void StoreOutcome(IdempotencyOptions key, long now, Outcome outcome)
    {
        // A home may come back. So that rejection is not stored.
        if (
            outcome is Outcome.Failed { Kind: var kind }
            && (kind.IsTemporary() || (kind == FailureKind.NotHome && _shared.Rules.UsesReceipts))
        )
        {
            return;
        }

        if (key.Attempt.MarkerDelta != 0)
        {
            _storedOutcomes.Count(key, now, new Outcome.Written(outcome.Revision, Version: 0));
            return;
        }

        // An outcome under the caller's own key serves as the receipt, which saves a record.
        var isShared = _hasWrittenSharedRows && _shared.Rules.UsesReceipts;
        var format =
            isShared && key.Attempt.Original is null ? StoredOutcome.SharedFormat
            : _shared.Rules.UsesReceipts ? StoredOutcome.UnsharedFormat
            : StoredOutcome.PlainFormat;
        _storedOutcomes.Store(key, now, outcome, format);
        if (isShared && key.Attempt.Original is not null)
        {
            _receipts.Store(Receipt.KeyOf(key), now, outcome, StoredOutcome.SharedFormat);
        }
    }

    /// <summary>Stores the receipt of a merged transaction, with the revision that its rows get here.</summary>
    private void StoreReceipt(in AppliedPosition position, Overlay merged, ReadOnlySpan<byte> receipt)
    {
        // A transaction that arrives again changes nothing, and has brought its receipt the first time.
        if (merged.Changes.Any())
        {
            var (key, outcome) = Receipt.ReadFromEntry(receipt);
            _receipts.Store(
                key,
                position.Time,
                outcome with
                {
                    Revision = merged.Revision,
                },
                StoredOutcome.SharedFormat
            );
        }
    }
}
