using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <summary>Merges a row's versions with the caller's function, and keeps the fields that its type lacks.</summary>
internal static class VersionMerge
{
    /// <summary>
    /// The result is a change of the version that equals it, or else of the first. There are no versions if all of
    /// them were deletes.
    /// </summary>
    internal static RowDraft Of<T>(
        string key,
        IEnumerable<JsonElement> versions,
        RowMapper<T> mapper,
        Func<IReadOnlyList<T>, T> merge
    )
    {
        var reads = versions.Select(version => mapper.ReadBase(JsonMarshal.GetRawUtf8Value(version), key)).ToList();
        var merged = merge(reads.ConvertAll(static read => read.Value));
        if (reads.Count == 0)
        {
            return mapper.Write(merged);
        }

        var after = mapper.Columns(merged);
        var taken = reads.Find(read => JsonNode.DeepEquals(read.Before, after)) ?? reads[0];
        foreach (var other in reads.Where(read => !ReferenceEquals(read, taken)))
        {
            Adopt(new(taken.Stored, taken.Before), new(other.Stored, other.Before), after, mapper.Shape);
        }

        return mapper.Merge(taken, merged, after);
    }

    /// <summary>
    /// Copies into a version the objects and list elements that the result may have from another. They then keep their
    /// stored form, as the version's own do.
    /// </summary>
    private static void Adopt(Part own, Part other, JsonObject after, JsonShape shape)
    {
        foreach (var (name, value) in after)
        {
            if (
                value is not (JsonObject or JsonArray)
                || JsonNode.DeepEquals(own.Before[name], value)
                || shape.NameIn(other.Stored, name) is not { } otherName
                || other.Stored[otherName]?.GetValueKind() != value.GetValueKind()
            )
            {
                continue;
            }

            var (ownName, inner) = (shape.NameIn(own.Stored, name) ?? name, shape.Field(after, name).Case(value));
            var (offered, offeredAsRead) = (other.Stored[otherName]!, other.Before[name]);
            var isTakenWhole = JsonNode.DeepEquals(offeredAsRead, value);
            switch (own.Stored[ownName], own.Before[name], offeredAsRead)
            {
                case (JsonObject stored, JsonObject before, JsonObject otherBefore) when !isTakenWhole:
                    Adopt(new(stored, before), new(offered.AsObject(), otherBefore), value.AsObject(), inner);
                    break;
                case (JsonArray stored, JsonArray before, JsonArray) when !isTakenWhole:
                    AdoptElements(stored, before, offered.AsArray(), value.AsArray(), inner.Element);
                    break;
                default:
                    (own.Stored[ownName], own.Before[name]) = (offered.DeepClone(), offeredAsRead?.DeepClone());
                    break;
            }
        }
    }

    private static void AdoptElements(
        JsonArray stored,
        JsonArray before,
        JsonArray offered,
        JsonArray after,
        JsonShape shape
    )
    {
        foreach (var element in offered.Where(static one => one is JsonObject or JsonArray))
        {
            // One that the result lacks is added too: the function may have changed it, and would erase its fields.
            var typed = shape.Normalize(element)!;
            if (CountIn(before) < Math.Max(1, CountIn(after)))
            {
                stored.Add(element!.DeepClone());
                before.Add(typed.DeepClone());
            }

            int CountIn(JsonArray list) => list.Count(one => JsonNode.DeepEquals(one, typed));
        }
    }

    /// <summary>An object in a version: as it is stored, and as the type writes it.</summary>
    private readonly record struct Part(JsonObject Stored, JsonObject Before);
}
