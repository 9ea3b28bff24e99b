using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>Stores the changes that a caller has made to a typed row since it was read.</summary>
internal sealed class TypedPatch<T>(TableClient rows, JsonTypeInfo<T> type, JsonTypeInfo<T> ofTable)
{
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
            var hadDefaults = AssumeAssigned(before, stored, after);
            if (options.Idempotency.IsGiven || (hadDefaults && !options.When.NamesRevision))
            {
                rows.Telemetry?.WarnOfPatchInPlace(rows.Name, typeof(T));
            }
        }
        else if (baseline is not null)
        {
            KeepGenerated(before, AsTyped(stored), held);
            KeepInitialized(before, stored, held);
        }

        var wanted = Overlay(stored, before, after, WarnOfLoss);

        // A caller's idempotency key stands for one request. The difference would not be the same for a job that reads
        // the row again and assigns the same values, and neither would a compare-and-swap.
        var full = isInPlace && options.Idempotency.IsGiven ? MergePatch.Full(changed, type) : null;
        var patch = full ?? MergePatch.Between(stored, wanted);
        var required = await FindRemovedAsync(patch, full ?? wanted, options, cancellation);
        var isPatchEnough = required is null && (options.Idempotency.IsGiven || IsExact(patch, stored, wanted));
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
            // Only the columns that the row's own object shares with the stored value move on.
            baseline.Advance(
                options.Idempotency,
                MergePatch.Bytes(Overlay(stored, Shared(before), Shared(after))),
                MergePatch.Bytes(Overlay(Parse(baseline.Written), before, after))
            );
        }

        return result;

        JsonObject Shared(JsonObject columns) =>
            new(
                columns
                    .Where(column => JsonNode.DeepEquals(held[column.Key], after[column.Key]))
                    .Select(static column => KeyValuePair.Create(column.Key, column.Value?.DeepClone()))
            );
    }

    private static HashSet<string> NamesOf(JsonObject row) =>
        row.Select(static column => column.Key).ToHashSet(StringComparer.OrdinalIgnoreCase);

    /// <summary>
    /// The caller may have assigned a missing column its default, which leaves no trace in the object. So each such
    /// column counts as changed. Returns whether any had a default.
    /// </summary>
    private static bool AssumeAssigned(JsonObject before, JsonObject stored, JsonObject after)
    {
        var (names, hadDefaults) = (NamesOf(stored), false);
        foreach (var (name, _) in after.Where(column => column.Value is not null && !names.Contains(column.Key)))
        {
            hadDefaults |= before[name] is not null;
            _ = before.Remove(name);
        }

        return hadDefaults;
    }

    /// <summary>
    /// A coarse clock gives two readings in a row the same value. So a missing column that any initializer fills counts
    /// as changed only if the copy differs from the held object.
    /// </summary>
    private static void KeepInitialized(JsonObject before, JsonObject stored, JsonObject held)
    {
        var names = NamesOf(stored);
        foreach (var (name, value) in before.Where(column => !names.Contains(column.Key)).ToList())
        {
            if (value is JsonValue && value.ToJsonString() is not ("0" or "false" or "\"\""))
            {
                before[name] = held[name]?.DeepClone();
            }
        }
    }

    /// <summary>The required properties that a patch sets to null, each with the object that has it.</summary>
    private static IEnumerable<(JsonObject Parent, string Name)> RequiredNulls(
        JsonNode? patch,
        JsonNode? wanted,
        JsonShape shape
    ) =>
        (patch, wanted) is (JsonObject changes, JsonObject fields)
            ? changes.SelectMany(one =>
                one.Value is null
                && fields.ContainsKey(one.Key)
                && shape.Property(fields, one.Key) is { IsRequired: true }
                    ? [(changes, one.Key)]
                    : RequiredNulls(one.Value, fields[one.Key], shape.Field(fields, one.Key))
            )
            : [];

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

    /// <summary>Removes the members that a patch sets to null, as a node does. Returns how many there were.</summary>
    private static int RemoveNulls(JsonNode? patch, JsonNode? value) =>
        (patch, value) is (JsonObject changes, JsonObject members)
            ? changes.Sum(change =>
                change.Value is null && members.Remove(change.Key) ? 1 : RemoveNulls(change.Value, members[change.Key])
            )
            : 0;

    /// <summary>
    /// An initializer such as <c>Guid.NewGuid()</c> gives a missing member another value at each reading. That is no
    /// change by the caller, so the first reading takes the held value wherever the second differs.
    /// </summary>
    private static void KeepGenerated(JsonNode? first, JsonNode? second, JsonNode? held)
    {
        if ((first, second, held) is (JsonArray elements, JsonArray secondElements, JsonArray heldElements))
        {
            foreach (var (element, secondElement, heldElement) in elements.Zip(secondElements, heldElements))
            {
                KeepGenerated(element, secondElement, heldElement);
            }
        }
        else if ((first, second, held) is (JsonObject members, JsonObject secondMembers, JsonObject heldMembers))
        {
            foreach (var (name, value) in members.ToList())
            {
                if (value is JsonValue && !JsonNode.DeepEquals(value, secondMembers[name]))
                {
                    members[name] = heldMembers[name]?.DeepClone();
                }
                else
                {
                    KeepGenerated(value, secondMembers[name], heldMembers[name]);
                }
            }
        }
    }

    /// <summary>A merge patch appends new fields, but most readers need the discriminator first.</summary>
    private static bool AddsDiscriminator(JsonNode? stored, JsonNode? wanted, JsonShape shape) =>
        (stored, wanted) is (JsonObject old, JsonObject fields)
        && fields.Any(one =>
            old.TryGetPropertyValue(one.Key, out var value)
                ? AddsDiscriminator(value, one.Value, shape.Field(fields, one.Key))
                : one.Key == shape.Type?.PolymorphismOptions?.TypeDiscriminatorPropertyName
        );

    private JsonObject Overlay(JsonObject stored, JsonObject before, JsonObject after, Action<string>? onLoss = null) =>
        RowOverlay.Apply(stored, before, after, new(type), onLoss);

    private void WarnOfLoss(string _) => rows.Telemetry?.WarnOfErasedFields(rows.Name, typeof(T));

    private JsonObject AsTyped(JsonObject row) => MergePatch.Object(TypedJson.Read(MergePatch.Bytes(row), type)!, type);

    /// <summary>Whether the patched row reads as the wanted one.</summary>
    private bool IsExact(JsonObject patch, JsonObject stored, JsonObject wanted) =>
        !LosesNull(patch, wanted) && !AddsDiscriminator(stored, wanted, new(type));

    /// <summary>
    /// A merge patch can't store a null inside a column. That matters if the type reads a missing member as something
    /// else, as a dictionary does.
    /// </summary>
    private bool LosesNull(JsonObject patch, JsonObject wanted)
    {
        var patched = wanted.DeepClone().AsObject();
        if (patch.Sum(column => RemoveNulls(column.Value, patched[column.Key])) == 0)
        {
            return false;
        }

        try
        {
            var (found, expected) = (AsTyped(patched), AsTyped(wanted));
            return !patch.All(column => JsonNode.DeepEquals(found[column.Key], expected[column.Key]));
        }
        catch (JsonException)
        {
            // The type requires the member.
            return true;
        }
    }

    /// <summary>A required property that a merge patch would remove, which makes the row unreadable.</summary>
    private async Task<string?> FindRemovedAsync(
        JsonObject patch,
        JsonObject wanted,
        WriteOptions options,
        CancellationToken cancellation
    )
    {
        var nulls = RequiredNulls(patch, wanted, new(type)).ToList();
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
