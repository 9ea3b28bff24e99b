using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Computes the new record for a write to a row of a table with <c>"conflicts":"merge"</c>, whose columns merge as
/// CRDTs (sums, sets and maps). It applies a put, a delete or a list of steps (changes of single columns), and checks
/// the row's limits. Such a row has a head with its creation time, write count and expiry. In the newer record format,
/// each concurrent write keeps its own branch of the row, with its own head.
/// </summary>
/// <param name="write">The write.</param>
/// <param name="known">The row, merged from this node's replica and those that responded.</param>
/// <param name="stamp">The write's stamp: its time and its writer's id.</param>
internal readonly struct MergedWrite(VersionedWrite write, RowVersions known, Stamp stamp)
{
    /// <summary>Builds the row's new record, or a rejection.</summary>
    public StampedWrite Build()
    {
        var requested = write.Request;
        var forms = write.Table.Forms;
        var row = MergedRowExpiry.At(known.Merged ?? MergedRow.None, write.Clock.Now);
        if (MayRepeatEarlierAttempt(row))
        {
            return new StampedWrite(new RowOutcome.RetryRejected());
        }

        if (requested.IsDelete)
        {
            // The head says: unknown creation time, one write, no expiry. Only the format without branches stores it. A
            // concurrent update that survives this delete is then shown with it.
            var remaining = row.Remove(
                stamp,
                write.Read?.Seen,
                new ReplicaValue(0, 1, 0, default).Encode(),
                requested.MayUseBranches
            );
            return Encode(remaining, new RowVersion(stamp, IsDelete: true, default)) with
            {
                OtherVersions = remaining.Exists ? 1 : 0,
            };
        }

        // A put or steps: check the request, and apply it to the columns.
        if (Check(row) is { } rejection)
        {
            return new StampedWrite(rejection);
        }

        var edit = new MergedEdit(row, stamp, forms) { AssignsSums = AssignsSums };
        if (requested.Value is { } value)
        {
            edit.Put(value, write.Read);
        }
        else if (!row.Exists)
        {
            edit.CreateFromDefaults(requested.Defaults!.Value);
        }

        var sums = requested.Steps?.Select(step => ApplyStep(edit, step)).ToList();
        if (edit.HasOverflowed)
        {
            return new StampedWrite(new RowOutcome.SumTooLong());
        }

        // Build the new head, and check the limits. A row that already exceeds one may still be written, if it does not
        // grow.
        var before = row.Exists ? MergedRowExpiry.VersionOf(row) : null;
        var head = write.BuildHead(before, stamp);
        if (before is not null && requested is { Steps: not null, TtlMs: null, MayUseBranches: true })
        {
            // The patch only inherits the expiry, so a concurrent change of the expiry must still win.
            head = head with
            {
                ExpiryChangedAt = MergedRowExpiry.ExpirySetAt(row),
            };
        }

        var written = edit.End(head.Encode(), requested.MayUseBranches);
        if (written.ItemCount > Math.Max(write.MaxItems, row.Exists ? row.ItemCount : 0))
        {
            return new StampedWrite(new RowOutcome.TooManyItems(write.MaxItems));
        }

        var version = MergedRowExpiry.VersionOf(written);
        return LengthOf(version) > Math.Max(requested.MaxValueLength, before is null ? 0 : LengthOf(before))
            ? new StampedWrite(new RowOutcome.TooLarge())
            : Encode(written, version) with
            {
                Sums = sums,
            };
    }

    /// <summary>
    /// Whether a put sets its sums to the given values. Otherwise it adds the difference between the given value and
    /// the one that it has read. It sets them in two cases. One is a put without a context that has read a majority.
    /// The other is a put that may be sent twice. For example, two attempts to put 12 over 10 may reach replicas that
    /// don't know of each other. Each would add 2, and the merged sum would be 14.
    /// </summary>
    private bool AssignsSums => IsPossiblyRetriedPut || (write.HasMajority && write.Read is null);

    private bool IsPossiblyRetriedPut => write.Request is { Retry.Kind: RetryKind.Maybe, Value: not null };

    private static int LengthOf(RowVersion version) => ReplicaValue.Read(version.Content).Value.Length;

    /// <summary>Applies a step, and returns the resulting sum; empty for a step that adds to no sum.</summary>
    private static ReadOnlyMemory<byte> ApplyStep(MergedEdit edit, RowStep step)
    {
        switch (step.Kind)
        {
            case StepKind.Add:
                return edit.Add(step.Column, step.Json.Span);
            case StepKind.AddElement:
                edit.AddElement(step.Column, step.Json);
                break;
            case StepKind.RemoveElement:
                edit.RemoveElement(step.Column, step.Json);
                break;
            default:
                edit.Patch(step.Json);
                break;
        }

        return default;
    }

    /// <summary>
    /// Whether an earlier attempt of this write may have been applied, because the row has changed since the client's
    /// read. An existing row has changed if it has writes that the context lacks. A missing row has changed if the
    /// context names any write, because the context of a missing row is empty.
    /// </summary>
    private bool MayRepeatEarlierAttempt(MergedRow row) =>
        write.MayRepeatEarlierAttempt(
            row.Exists,
            hasChanged: row.Exists ? write.Read?.HasSeen(row) == false : write.Read?.Seen.Origins.Length > 0
        );

    /// <summary>Returns the reason why a put or steps must not be applied to the row; null if they may.</summary>
    private RowOutcome? Check(MergedRow row)
    {
        var requested = write.Request;
        var hasSums = write.Table.Forms.Values.Any(static form => form.Rule == ColumnRule.Sum);

        // A retry that adds to a sum could count twice.
        var addsToSums = !AssignsSums || requested.Steps?.Any(static step => step.Kind == StepKind.Add) == true;
        if (requested.Retry is { MayBeRetry: true } && hasSums && addsToSums)
        {
            return new RowOutcome.RetryRejected();
        }

        if (!row.Exists && requested is { Steps: not null, Defaults: null })
        {
            return new RowOutcome.Absent();
        }

        // Reject before building the row, which would already use the memory. The input may repeat elements, hence the
        // factor of two.
        if (HasMoreItemsThan(2L * Math.Max(write.MaxItems, row.Exists ? row.ItemCount : 0)))
        {
            return new RowOutcome.TooManyItems(write.MaxItems);
        }

        return write.Read?.IsUsableFor(row, write.Table.Forms) == false ? new RowOutcome.StaleContext() : null;
    }

    /// <summary>Whether the request names more than <paramref name="max"/> set elements and map members.</summary>
    private bool HasMoreItemsThan(long max)
    {
        var requested = write.Request;
        var items = 0L;
        // A value has fewer items than bytes, so a short one need not be parsed.
        items += requested.Value is { } value && value.Length > max ? SharedLimits.Count(write.Table, value) : 0;
        foreach (var step in requested.Steps ?? [])
        {
            var isPatch = step.Kind is not (StepKind.Add or StepKind.AddElement or StepKind.RemoveElement);
            items += isPatch ? SharedLimits.Count(write.Table, step.Json) : 1;
        }

        return items > max;
    }

    private StampedWrite Encode(MergedRow row, RowVersion version) =>
        ReplicaRecord.EncodeWithinLimits(RowVersions.Of(row), known, version.IsDelete) is { } record
            ? new StampedWrite(null, version, record)
            : new StampedWrite(new RowOutcome.TooLarge());
}
