using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Computes the new record for a write to a row of a table with <c>"conflicts":"merge"</c>, whose columns merge as
/// CRDTs (sums, sets and maps). It applies a put, a delete or a list of steps (changes of single columns), and checks
/// the row's limits. <see cref="VersionedWrite"/> calls it once the row was read from a quorum.
/// </summary>
/// <remarks>
/// A put may bring a context, which says what its client has read, and then changes only what differs from that. For
/// example, a client reads the sum 10 and puts 12, while another adds 5. The put adds 2, so the sum becomes 17.
/// <para>
/// Besides its columns, a row has metadata, called its head: the creation time, the write count and the expiry. A row
/// keeps a branch for each concurrent write, with its own head, so that each write expires by itself. A stored row
/// without branches gets them at its next write.
/// </para>
/// </remarks>
/// <param name="stored">The row, merged from this node's replica and those that responded.</param>
/// <param name="stamp">The write's stamp: its time and its writer's id.</param>
internal readonly struct MergedWrite(VersionedWrite write, RowVersions stored, Stamp stamp)
{
    public StampedWrite Build()
    {
        // What has expired counts as deleted. Merged is null if no replica has the row.
        var unexpired = MergedRowExpiry.At(stored.Merged ?? MergedRow.None, write.Clock.Now);
        if (MayRepeatEarlierAttempt(unexpired))
        {
            return new StampedWrite(new RowOutcome.RetryRejected());
        }

        if (write.Request.IsDelete)
        {
            return Delete(unexpired);
        }

        return CheckPutOrSteps(unexpired) is { } rejection ? new StampedWrite(rejection) : ApplyPutOrSteps(unexpired);
    }

    /// <summary>
    /// How a put or a patch changes a sum column. Normally it adds the difference between the given value and the one
    /// that was read, so that concurrent additions survive. In the two cases below that would give a wrong sum, so it
    /// assigns the given value instead.
    /// </summary>
    private bool AssignsSums => IsPossiblyRetriedPut || IsPlainOverwrite;

    /// <summary>
    /// Whether this is a put whose client can't tell if it is a retry (<c>Maybe</c>), as a browser can't. It must not
    /// add differences. For example, two attempts to put 12 over 10 may reach replicas that don't know of each other.
    /// Each would add 2, and the merged sum would be 14.
    /// </summary>
    private bool IsPossiblyRetriedPut => write.Request is { Retry.Kind: RetryKind.Maybe, Value: not null };

    /// <summary>
    /// Whether the write has no context, and its read phase has reached a majority, and so found the current row. Such
    /// a put replaces the row: two clients that both put 9 over 5 leave 9, where adding differences would give 13.
    /// </summary>
    private bool IsPlainOverwrite => write.HasMajority && write.MergedRowContext is null;

    /// <summary>
    /// Removes the writes that the context names, or all of them if there is no context. A write that the client has
    /// not seen survives, and keeps the row alive.
    /// </summary>
    private StampedWrite Delete(MergedRow row)
    {
        var remaining = row.Remove(stamp, write.MergedRowContext?.Seen, head: default, mayBranch: true);

        // OtherVersions tells the client whether the row has survived the delete, because of a concurrent write.
        return Encode(remaining, new RowVersion(stamp, IsDelete: true, Content: default)) with
        {
            OtherVersions = remaining.Exists ? 1 : 0,
        };
    }

    /// <summary>Applies a put or steps to the columns, and checks the limits of the result.</summary>
    private StampedWrite ApplyPutOrSteps(MergedRow row)
    {
        var requested = write.Request;

        // Forms has the merge rule of each column.
        var edit = new MergedEdit(row, stamp, write.Table.Forms)
        {
            AssignsSums = AssignsSums,
            AssignsOverLongNumbers = true,
        };
        if (requested.Value is { } value)
        {
            edit.Put(value, write.MergedRowContext);
        }
        else if (!row.Exists)
        {
            // These are steps on a missing row. CheckPutOrSteps has made sure that they have defaults.
            edit.CreateFromDefaults(requested.Defaults!.Value);
        }

        // The client gets the sums that its steps have produced. One with too many digits is an overflow.
        var sums = requested.Steps?.Select(step => ApplyStep(edit, step)).ToList();
        if (edit.HasOverflowed)
        {
            return new StampedWrite(new RowOutcome.SumTooLong());
        }

        if (edit.Mismatch is { } mismatch)
        {
            return new StampedWrite(new RowOutcome.PathMismatch(mismatch));
        }

        // VersionOf combines a row's branches into the one version that clients see.
        var before = row.Exists ? MergedRowExpiry.VersionOf(row) : null;
        var head = BuildHead(row, before);
        var written = edit.End(head.Encode(), mayBranch: true);
        if (written.ItemCount > MaxItemsOf(row))
        {
            return new StampedWrite(new RowOutcome.TooManyItems(write.MaxItems));
        }

        // As with items, a row that is already too long may still be written, if it does not grow.
        var version = MergedRowExpiry.VersionOf(written);
        if (LengthOf(version) > Math.Max(requested.MaxValueLength, before is null ? 0 : LengthOf(before)))
        {
            return new StampedWrite(new RowOutcome.TooLarge());
        }

        return Encode(written, version) with
        {
            Sums = sums,
        };
    }

    /// <summary>Builds the head of a put or steps. <paramref name="before"/> is null for a missing row.</summary>
    private ReplicaValue BuildHead(MergedRow row, RowVersion? before)
    {
        var head = write.BuildHead(before, stamp);

        // Of two concurrent expiries, the one that was set later wins. Steps without a TTL only inherit the row's
        // expiry, so they also inherit the time at which it was set. Otherwise the old expiry would count as set now,
        // and undo a concurrent change of the TTL.
        var inheritsExpiry = before is not null && write.Request is { Steps: not null, TtlMs: null };
        return inheritsExpiry ? head with { ExpiryChangedAt = MergedRowExpiry.ExpirySetAt(row) } : head;
    }

    /// <summary>
    /// How many items (set elements and map members) the row may have after the write. A row that already exceeds the
    /// limit may still be written, if it does not grow.
    /// </summary>
    private long MaxItemsOf(MergedRow row) => Math.Max(write.MaxItems, row.Exists ? row.ItemCount : 0);

    /// <summary>The length of a version's JSON value in bytes, without its head.</summary>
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
            case StepKind.Paths:
                edit.PatchPaths(step.Json);
                break;
            default:
                // The only other kind is a patch.
                edit.Patch(step.Json);
                break;
        }

        return default;
    }

    /// <summary>
    /// Whether this put or delete may have been sent twice without its client knowing, as by a browser, and the row has
    /// changed since the client read it. That change may be the write's own first attempt, followed by others' writes,
    /// which a second application would undo.
    /// </summary>
    private bool MayRepeatEarlierAttempt(MergedRow row) =>
        write.MayRepeatEarlierAttempt(row.Exists, hasChanged: HasChangedSinceClientRead(row));

    /// <summary>Whether the row differs from what the context shows; false without a context.</summary>
    private bool HasChangedSinceClientRead(MergedRow row)
    {
        if (write.MergedRowContext is not { } read)
        {
            return false;
        }

        if (row.Exists)
        {
            return !read.HasSeen(row);
        }

        // The row is missing now. That is a change if the client found one, so that its context names a writer.
        return read.Seen.Origins.Length > 0;
    }

    /// <summary>Returns the reason why a put or steps must not be applied to the row; null if they may.</summary>
    private RowOutcome? CheckPutOrSteps(MergedRow row)
    {
        var requested = write.Request;
        if (MayCountTwice())
        {
            return new RowOutcome.RetryRejected();
        }

        // Steps need a row to change: the stored one, or defaults.
        if (!row.Exists && requested is { Steps: not null, Defaults: null })
        {
            return new RowOutcome.Absent();
        }

        // The exact limit can be checked only after the row was built in memory. So reject a far too large input now.
        // Up to twice the limit passes, because the input may repeat elements, which the row stores once.
        if (HasMoreItemsThan(2 * MaxItemsOf(row)))
        {
            return new RowOutcome.TooManyItems(write.MaxItems);
        }

        // A put finds its changes by comparing its value with the context. That fails if the table's columns have
        // changed since, or if the row has changed and was too large for the context to list its values.
        var isContextStale = write.MergedRowContext is { } context && !context.IsUsableFor(row, write.Table.Forms);
        return isContextStale ? new RowOutcome.StaleContext() : null;
    }

    /// <summary>Whether this may be a retry that repeats an addition, or the removal of an array element.</summary>
    private bool MayCountTwice()
    {
        var requested = write.Request;
        var hasSums = write.Table.Forms.Values.Any(static form => form.Rule == ColumnRule.Sum);

        // Assigning a sum twice is harmless, but adding is not. A write that does not assign adds the differences.
        return requested.Retry is { MayBeRetry: true }
            && ((hasSums && !AssignsSums) || requested.Steps?.Any(static step => step.CountsTwice()) == true);
    }

    /// <summary>Whether the request names more than <paramref name="max"/> set elements and map members.</summary>
    private bool HasMoreItemsThan(long max)
    {
        var requested = write.Request;
        var items = 0L;

        // A value has fewer items than bytes, so a short one need not be parsed.
        if (requested.Value is { } value && value.Length > max)
        {
            items += SharedLimits.Count(write.Table, value);
        }

        foreach (var step in requested.Steps ?? [])
        {
            items += step.Kind switch
            {
                StepKind.Patch => SharedLimits.Count(write.Table, step.Json),
                StepKind.Paths => PathPatchInput.CountItems(write.Table, step.Json),
                _ => 1,
            };
        }

        return items > max;
    }

    /// <summary>
    /// Encodes the new row as a record, or rejects it as too large. The limits depend on how far it has grown from
    /// <c>stored</c>. <paramref name="version"/> is what the response to the client reports.
    /// </summary>
    private StampedWrite Encode(MergedRow row, RowVersion version) =>
        ReplicaRecord.EncodeWithinLimits(RowVersions.Of(row), stored, version.IsDelete) is { } record
            ? new StampedWrite(Rejection: null, version, record)
            : new StampedWrite(new RowOutcome.TooLarge());
}
