using System.Buffers;
using System.Runtime.InteropServices;
using System.Text.Json;

namespace RaftCluster.StateMachine.Json;

/// <summary>
/// Replaces or removes the values at some paths of a row. Unlike a merge patch, it can replace an object, store a
/// nested null, and reach into an array. Its form is <c>[{"path":["lines",0],"value":…},{"path":["note"]}]</c>.
/// </summary>
/// <remarks>
/// All steps are applied in one pass, so the cost is the row's length plus theirs. A removal therefore does not shift
/// the indexes of later steps.
/// </remarks>
public static class PathPatch
{
    /// <summary>Returns the patched row; null if the patch is malformed, or a path does not match the row.</summary>
    /// <param name="missing">As for <see cref="MergePatch.Apply"/>.</param>
    /// <param name="hides">As for <see cref="MergePatch.Apply"/>.</param>
    public static byte[]? Apply(
        JsonElement row,
        JsonElement patch,
        ReadOnlyMemory<byte> missing,
        ReadOnlySpan<byte> hides,
        out PathMismatch? mismatch
    )
    {
        mismatch = null;
        if (Read(patch) is not { } steps)
        {
            return null;
        }

        using var assumed = missing.IsEmpty ? null : UserJson.TryParse(missing);
        if (assumed?.RootElement.ValueKind == JsonValueKind.Object)
        {
            foreach (var (at, column) in assumed.RootElement.EnumerateObject().Index())
            {
                var hidden = at < hides.Length ? (ValueKinds)hides[at] : ValueKinds.None;
                if (!row.TryGetProperty(column.Name, out var stored) || hidden.Includes(stored))
                {
                    steps.Insert(0, new Step([new PathSegment(column.Name, Index: 0)], column.Value));
                }
            }
        }

        return ApplyAt(row, steps, depth: 0, out mismatch);
    }

    /// <summary>Patches the value to which the first <paramref name="depth"/> segments of all steps lead.</summary>
    /// <returns>The new value; empty if there is none; null if a path does not match.</returns>
    internal static byte[]? ApplyAt(JsonElement value, IEnumerable<Step> steps, int depth, out PathMismatch? mismatch)
    {
        var json = new ArrayBufferWriter<byte>();
        mismatch = Write(json, Resolve(value, steps, depth), depth);
        return mismatch is null ? json.WrittenSpan.ToArray() : null;
    }

    /// <summary>Returns null for a malformed patch.</summary>
    internal static List<Step>? Read(JsonElement patch)
    {
        if (patch.ValueKind != JsonValueKind.Array)
        {
            return null;
        }

        var steps = new List<Step>();
        foreach (var step in patch.EnumerateArray())
        {
            if (step.ValueKind != JsonValueKind.Object || !step.TryGetProperty("path", out var path) || !IsPath(path))
            {
                return null;
            }

            var segments = path.EnumerateArray()
                .Select(static segment =>
                    segment.ValueKind == JsonValueKind.String
                        ? new PathSegment(segment.GetString(), Index: 0)
                        : new PathSegment(Name: null, segment.GetInt32())
                );
            var checksCase = step.TryGetProperty("checkCase", out var positions);
            if (checksCase && !ArePositionsIn(path, positions))
            {
                return null;
            }

            steps.Add(
                new Step([.. segments], step.TryGetProperty("value", out var value) ? value : default)
                {
                    Position = steps.Count,
                    RequiresParent = step.TryGetProperty("requireParent", out _),
                    CheckCase = checksCase ? [.. positions.EnumerateArray().Select(static one => one.GetInt32())] : [],
                }
            );
        }

        return steps;
    }

    /// <summary>Whether it is a column's name, followed by field names and array indexes.</summary>
    public static bool IsPath(JsonElement path) =>
        path.ValueKind == JsonValueKind.Array
        && path.GetArrayLength() is > 0 and <= UserJson.MaximumDepth
        && path[0].ValueKind == JsonValueKind.String
        && path.EnumerateArray()
            .All(static segment =>
                segment.ValueKind == JsonValueKind.String
                || (segment.ValueKind == JsonValueKind.Number && segment.TryGetInt32(out var index) && index >= 0)
            );

    /// <summary>Whether it is a list of positions at which a valid path has names.</summary>
    public static bool ArePositionsIn(JsonElement path, JsonElement positions) =>
        positions.ValueKind == JsonValueKind.Array
        && positions.GetArrayLength() <= path.GetArrayLength()
        && positions
            .EnumerateArray()
            .All(one =>
                one.ValueKind == JsonValueKind.Number
                && one.TryGetInt32(out var at)
                && at >= 0
                && at < path.GetArrayLength()
                && path[at].ValueKind == JsonValueKind.String
            );

    /// <summary>Whether a valid patch removes an array element, so that a retry would remove the next one.</summary>
    public static bool RemovesElement(ReadOnlyMemory<byte> json)
    {
        using var patch = UserJson.TryParse(json);
        return Read(patch!.RootElement)!.Exists(static step => step.Removes && step.Path[^1].Name is null);
    }

    /// <summary>Finds a step that wants a name checked which differs only in letter case from a field's.</summary>
    /// <param name="isVisible">Which fields count; null for all.</param>
    internal static PathMismatch? FindOtherCase(
        IEnumerable<string> fields,
        IEnumerable<Step> steps,
        int depth,
        Func<string, bool>? isVisible = null
    )
    {
        var checks = steps
            .Where(step => step.CheckCase.Contains(depth))
            .DistinctBy(step => step.Path[depth].Name)
            .ToLookup(step => Fold(step.Path[depth].Name!));
        return checks.Count == 0
            ? null
            : fields
                .SelectMany(stored =>
                    checks[Fold(stored)]
                        .Where(step => step.Path[depth].Name != stored && isVisible?.Invoke(stored) != false)
                )
                .FirstOrDefault()
                ?.MismatchAt(depth, MismatchCause.OtherCase);

        // Only Latin, Greek and Cyrillic, because replicas must agree under every version of Unicode.
        static string Fold(string name) =>
            string.Concat(
                name.Select(static one =>
                    one is < '\u0180' or (>= '\u0386' and < '\u0500') ? char.ToUpperInvariant(one) : one
                )
            );
    }

    /// <summary>A step that ends at this value overrides all earlier steps at or below it.</summary>
    private static Edit Resolve(JsonElement value, IEnumerable<Step> steps, int depth)
    {
        List<Step>? below = null;
        foreach (var step in steps)
        {
            if (step.Path.Length == depth)
            {
                (value, below) = (step.Value, null);
            }
            else
            {
                (below ??= []).Add(step);
            }
        }

        // A removal creates no parents.
        var isEmpty = value.ValueKind is JsonValueKind.Undefined or JsonValueKind.Null;
        return new Edit(value, isEmpty && below?.TrueForAll(static step => step.Removes) == true ? null : below);
    }

    private static PathMismatch? Write(ArrayBufferWriter<byte> json, Edit edit, int depth)
    {
        if (edit.Below is null)
        {
            json.Write(edit.IsAbsent ? default : JsonMarshal.GetRawUtf8Value(edit.Value));
            return null;
        }

        foreach (var step in edit.Below)
        {
            if (Check(edit.Value, step, step.Path[depth]) is { } cause)
            {
                return step.MismatchAt(depth, cause);
            }
        }

        var steps = edit.Below.ToLookup(step => step.Path[depth]);
        return edit.Value.ValueKind == JsonValueKind.Array
            ? WriteArray(json, edit.Value, steps, depth + 1)
            : WriteObject(json, edit.Value, steps, depth + 1);
    }

    /// <summary>Why a step can't follow a segment of its path into a parent; null if it can.</summary>
    private static MismatchCause? Check(JsonElement parent, Step step, PathSegment segment) =>
        (parent.ValueKind, IsIndex: segment.Name is null) switch
        {
            (JsonValueKind.Array, true) when step.Removes || segment.Index < parent.GetArrayLength() => null,
            (JsonValueKind.Array, true) => MismatchCause.NoElement,
            (JsonValueKind.Null or JsonValueKind.Undefined, _) when step.RequiresParent => MismatchCause.NoParent,
            (JsonValueKind.Null or JsonValueKind.Undefined, true) when !step.Removes => MismatchCause.NoElement,
            (JsonValueKind.Object or JsonValueKind.Null or JsonValueKind.Undefined, false) => null,
            (_, true) => MismatchCause.NotAnArray,
            (_, false) => MismatchCause.NotAnObject,
        };

    private static PathMismatch? WriteArray(
        ArrayBufferWriter<byte> json,
        JsonElement array,
        ILookup<PathSegment, Step> steps,
        int depth
    )
    {
        json.Write("["u8);
        var start = json.WrittenCount;
        foreach (var (at, element) in array.EnumerateArray().Index())
        {
            if (Resolve(element, steps[new PathSegment(Name: null, at)], depth) is { IsAbsent: false } edit)
            {
                json.Write(json.WrittenCount == start ? ""u8 : ","u8);
                if (Write(json, edit, depth) is { } mismatch)
                {
                    return mismatch;
                }
            }
        }

        json.Write("]"u8);
        return null;
    }

    private static PathMismatch? WriteObject(
        ArrayBufferWriter<byte> json,
        JsonElement value,
        ILookup<PathSegment, Step> steps,
        int depth
    )
    {
        // Of duplicate fields, which a row of kv may have, the last one wins.
        var fields = new OrderedDictionary<string, JsonElement>(StringComparer.Ordinal);
        if (value.ValueKind == JsonValueKind.Object)
        {
            foreach (var property in value.EnumerateObject())
            {
                fields[property.Name] = property.Value;
            }
        }

        if (FindOtherCase(fields.Keys, steps.SelectMany(static group => group), depth - 1) is { } otherCase)
        {
            return otherCase;
        }

        foreach (var group in steps)
        {
            fields.TryAdd(group.Key.Name!, default);
        }

        json.Write("{"u8);
        var start = json.WrittenCount;
        foreach (var (name, stored) in fields)
        {
            if (Resolve(stored, steps[new PathSegment(name, Index: 0)], depth) is { IsAbsent: false } edit)
            {
                json.Write(json.WrittenCount == start ? ""u8 : ","u8);
                UserJson.WriteString(json, name);
                json.Write(":"u8);
                if (Write(json, edit, depth) is { } mismatch)
                {
                    return mismatch;
                }
            }
        }

        json.Write("}"u8);
        return null;
    }

    internal sealed record Step(PathSegment[] Path, JsonElement Value)
    {
        /// <summary>Its position in the patch, from 0.</summary>
        public int Position { get; init; }

        /// <summary>The positions of the names that must not be stored in another letter case.</summary>
        public int[] CheckCase { get; init; } = [];

        public bool RequiresParent { get; init; }

        /// <summary>The column, and the field in it if the path names one.</summary>
        public (string Column, string? Entry) Target => (Path[0].Name!, Path.ElementAtOrDefault(1).Name);

        public bool Removes => Value.ValueKind == JsonValueKind.Undefined;

        public PathMismatch MismatchAt(int depth, MismatchCause cause) => new(Position, Path, depth, cause);
    }

    /// <summary>A value, and the steps that remain to be applied inside it.</summary>
    private readonly record struct Edit(JsonElement Value, List<Step>? Below)
    {
        public bool IsAbsent => Below is null && Value.ValueKind == JsonValueKind.Undefined;
    }
}
