using System.Buffers;
using System.Runtime.InteropServices;
using System.Text.Json;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Validates a merge patch (RFC 7396), so that the patched row fits its table whatever the row contains. It also binds
/// a merge patch or a path patch (<see cref="PathPatchInput"/>) to its table: the operation gets all that it needs from
/// the table's definition.
/// </summary>
internal static class PatchInput
{
    /// <summary>Reads a merge patch.</summary>
    /// <param name="json">The caller's patch, which is already known to be strict JSON.</param>
    /// <returns>The validation error, with the column's name as its path; null if there is none.</returns>
    public static ValidationError? Read(TableDefinition definition, JsonElement json, out byte[] patch)
    {
        patch = [];
        if (RowInput.CheckObject(json) is { } wrong)
        {
            return wrong;
        }

        foreach (var member in json.EnumerateObject())
        {
            if (Check(definition, member) is { } error)
            {
                return error;
            }
        }

        patch = RowInput.TextOf(definition, json);
        return null;
    }

    /// <summary>Validates a patch, and fills it into an operation that so far has only its table and key.</summary>
    /// <returns>As <see cref="Read"/>.</returns>
    public static ValidationError? Bind(TableDefinition definition, JsonElement json, ref Operation.Patch patch)
    {
        var hasPaths = PathPatchInput.Matches(json);
        if (
            (hasPaths ? PathPatchInput.Read(definition, json, out var value) : Read(definition, json, out value)) is
            { } error
        )
        {
            return error;
        }

        List<byte> hiddenKinds = [];
        var missing = hasPaths
            ? PathPatchInput.MissingFor(definition, json, hiddenKinds)
            : MissingFor(definition, json, hiddenKinds);

        // In a table with columns, a null in the patch sets the column to null. In a free table, which has no columns,
        // it removes the member. A MaxItems of 0 means no limit.
        patch = patch with
        {
            Value = value,
            HasPaths = hasPaths,
            KeepNulls = !definition.IsFree,
            Missing = missing,
            Hides = hiddenKinds.ToArray(),
            MaxItems = SharedLimits.IsBounded(definition) ? SharedLimits.MaxItems : 0,
        };
        return null;
    }

    /// <summary>
    /// The values that the patch merges into if the row lacks their columns, as one JSON object; empty for none. For
    /// example, the column <c>size</c> was added with the default <c>{"w":1}</c>, which older rows show but don't
    /// store. The patch <c>{"size":{"h":2}}</c> must give them <c>{"w":1,"h":2}</c>, so this returns
    /// <c>{"size":{"w":1}}</c>.
    /// </summary>
    /// <param name="hiddenKinds">
    /// Gets, for each of those columns, the kinds of stored values that reads hide (<see cref="Column.Hidden"/>). If a
    /// dropped column <c>size</c> has left <c>"XL"</c> in a row, and the new one is for objects, reads show the
    /// default. The patch must then merge into the default too.
    /// </param>
    private static byte[] MissingFor(TableDefinition definition, JsonElement json, List<byte> hiddenKinds)
    {
        ArrayBufferWriter<byte>? missing = null;
        foreach (var member in json.EnumerateObject())
        {
            // Only a default that is a JSON object longer than "{}" has members to merge into.
            if (
                member.Value.ValueKind == JsonValueKind.Object
                && definition.EarlierOf(member.Name).Span is [(byte)'{', _, _, ..] earlier
            )
            {
                missing ??= new ArrayBufferWriter<byte>();
                missing.Write(missing.WrittenCount == 0 ? "{\""u8 : ",\""u8);
                missing.Write(JsonMarshal.GetRawUtf8PropertyName(member));
                missing.Write("\":"u8);
                missing.Write(earlier);
                hiddenKinds.Add((byte)definition.Find(member.Name)!.Hidden);
            }
        }

        return missing is null ? [] : [.. missing.WrittenSpan, (byte)'}'];
    }

    private static ValidationError? Check(TableDefinition definition, in JsonProperty member)
    {
        if (definition.IsFree)
        {
            return null;
        }

        var at = definition.IndexOf(member.Name);
        return at < 0 ? definition.UnknownColumn(member.Name) : RowInput.Check(definition.Columns[at], member.Value);
    }
}
