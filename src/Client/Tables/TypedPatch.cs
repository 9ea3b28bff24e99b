using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Stores the changes that a caller has made to a typed row since it was read. It sends their difference as a merge
/// patch. If a patch can't express them, it applies them to the current row by compare-and-swap instead.
/// </summary>
internal sealed class TypedPatch<T>(TableClient rows, JsonTypeInfo<T> type, JsonTypeInfo<T> ofTable)
{
    /// <remarks>
    /// The caller has changed either the object in <paramref name="read"/> (in place), or a copy of it. There are five
    /// versions of the row. <c>stored</c> is the JSON that was read, and <c>before</c> is that as the type writes it.
    /// <c>held</c> is the read object as it is now, and <c>after</c> is <paramref name="changed"/>. <c>wanted</c> is
    /// <c>stored</c> with the difference between <c>before</c> and <c>after</c>.
    /// </remarks>
    internal async Task<PutResult> SendAsync(
        Row<T> read,
        RowBaseline<T>? baseline,
        T changed,
        WriteOptions options,
        CancellationToken cancellation
    )
    {
        using var scope = CallScope.Begin();
        var isInPlace = ReferenceEquals(read.Value, changed);
        var stored = baseline is null
            ? MergePatch.Object(read.Value, type)
            : Parse(isInPlace ? baseline.Written : baseline.JsonFor(options.Idempotency));
        var before = baseline is null ? stored : AsTyped(stored);
        var (held, after) = (TypedJson.Changed(read.Value, type, before), TypedJson.Changed(changed, type, before));
        _ = ReadBack.Checked(after, changed, ofTable);
        if (isInPlace)
        {
            var hadDefaults = MissingColumns.AssumeAssigned(before, stored, after);
            if (options.Idempotency.IsGiven || (hadDefaults && !options.When.NamesRevision))
            {
                rows.Telemetry?.WarnOfPatchInPlace(rows.Name, typeof(T));
            }
        }
        else if (baseline is not null)
        {
            MissingColumns.KeepGenerated(before, AsTyped(stored), held);
            MissingColumns.KeepInitialized(before, stored, held);
        }

        var wanted = Overlay(stored, before, after, WarnOfLoss);

        // A caller's idempotency key stands for one request. The difference would not be the same for a job that reads
        // the row again and assigns the same values, and neither would a compare-and-swap.
        var full = isInPlace && options.Idempotency.IsGiven ? MergePatch.Full(changed, type) : null;
        var patch = full ?? MergePatch.Between(stored, wanted);
        var required = await FindRemovedRequiredAsync(patch, full ?? wanted, options, cancellation);
        var isPatchEnough =
            required is null
            && (options.Idempotency.IsGiven || MergePatchLimits.IsExact(patch, stored, wanted, new(type), AsTyped));
        var result = isPatchEnough
            ? null
            : await ReplaceAsync(
                read.Key,
                row => Overlay(row, before, after, WarnOfLoss),
                required,
                options,
                cancellation
            );
        result ??= await rows.PatchAsync(read.Key, MergePatch.Bytes(patch), options, cancellation);
        if (baseline is not null && result is PutResult.Written or PutResult.Accepted)
        {
            // The next patch is relative to this one. For a copy, that holds only in the columns in which the read
            // object has the written value too.
            baseline.Advance(
                options.Idempotency,
                MergePatch.Bytes(Overlay(stored, AlsoInHeld(before), AlsoInHeld(after))),
                MergePatch.Bytes(Overlay(Parse(baseline.Written), before, after))
            );
        }

        return result;

        JsonObject AlsoInHeld(JsonObject columns) =>
            new(
                columns
                    .Where(column => JsonNode.DeepEquals(held[column.Key], after[column.Key]))
                    .Select(static column => KeyValuePair.Create(column.Key, column.Value?.DeepClone()))
            );
    }

    /// <summary>Has the form of a node's rejection of a patch, which callers already handle.</summary>
    private static RaftClusterException Rejection(string required) =>
        new(
            new Problem
            {
                Status = 400,
                Code = "malformed",
                Outcome = Outcome.NotApplied,
                Detail =
                    $"The required property '{required}' is null, which this patch can't store in a leaderless table "
                    + "or with your own idempotency key. Nothing was written. Use PatchAsync with Set.",
            },
            endpoint: null
        );

    private static JsonObject Parse(ReadOnlyMemory<byte> json) => JsonNode.Parse(json.Span)!.AsObject();

    private JsonObject Overlay(JsonObject stored, JsonObject before, JsonObject after, Action<string>? onLoss = null) =>
        RowOverlay.Apply(stored, before, after, new(type), onLoss);

    private void WarnOfLoss(string _) => rows.Telemetry?.WarnOfErasedFields(rows.Name, typeof(T));

    private JsonObject AsTyped(JsonObject row) => MergePatch.Object(TypedJson.Read(MergePatch.Bytes(row), type)!, type);

    /// <summary>A required property that a merge patch would remove, which makes the row unreadable.</summary>
    private async Task<string?> FindRemovedRequiredAsync(
        JsonObject patch,
        JsonObject wanted,
        WriteOptions options,
        CancellationToken cancellation
    )
    {
        var nulls = MergePatchLimits.RequiredNulls(patch, wanted, new(type)).ToList();
        if (nulls.Exists(one => one.Parent == patch) && await HasColumnsAsync(options, cancellation))
        {
            // A declared column keeps its null.
            _ = nulls.RemoveAll(one => one.Parent == patch);
        }

        return nulls.Count > 0 ? nulls[0].Name : null;
    }

    /// <summary>False if the definition may not be read. True for a missing table, where a patch fails.</summary>
    private async Task<bool> HasColumnsAsync(WriteOptions options, CancellationToken cancellation)
    {
        if (rows.Catalog is not { } tables)
        {
            return true;
        }

        try
        {
            // A leaderless table must stay writable while the cluster has no leader.
            var read = RowUpdate.ReadBefore(options);
            var definition =
                await tables.GetAsync(rows.Name, read with { Consistency = Consistency.Local }, cancellation)
                ?? await tables.GetAsync(rows.Name, read, cancellation);
            return definition is not { Columns: null };
        }
        catch (RaftClusterException rejected) when (rejected.Problem is { Status: 403 })
        {
            return false;
        }
    }

    /// <summary>
    /// Applies the change to the current row by compare-and-swap. Returns null if the row is gone, or if its table has
    /// no leader and so takes no condition. Never null if a patch would remove <paramref name="required"/>.
    /// </summary>
    private async Task<PutResult?> ReplaceAsync(
        string key,
        Func<JsonObject, JsonObject> change,
        string? required,
        WriteOptions options,
        CancellationToken cancellation
    )
    {
        if (required is not null && options.Idempotency.IsGiven)
        {
            throw Rejection(required);
        }

        var isUnconditional = options.When == Precondition.None || options.When == Precondition.Exists;
        while ((await rows.GetAsync(key, RowUpdate.ReadBefore(options), cancellation)).Row is { } current)
        {
            var write = options.AtLeastQuorum() with
            {
                When = isUnconditional ? Precondition.AtRevision(current.Revision) : options.When,
                ThrowOnRefusal = isUnconditional ? false : options.ThrowOnRefusal,
                Lease = options.TimeToLive is null ? current.Lease : null,
            };
            var row = MergePatch.Bytes(change(Parse(current.Value)));
            try
            {
                var result = await rows.PutAsync(key, row, write, cancellation);
                if (!isUnconditional || result is not PutResult.Refused)
                {
                    return result;
                }
            }
            catch (RaftClusterException rejected) when (rejected.Problem is { Status: 400, Field: "If-Match" })
            {
                return required is null ? null : throw Rejection(required);
            }
        }

        if (required is null)
        {
            return null;
        }

        // An empty patch gets the usual result for a missing row, and can't damage one that was created since the read.
        var missing = await rows.PatchAsync(key, MergePatch.Bytes([]), options, cancellation);
        return missing is PutResult.Written or PutResult.Accepted
            ? await ReplaceAsync(key, change, required, options, cancellation)
            : missing;
    }
}
