using System.Numerics;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace RaftCluster.Tests.EndToEnd.Sweep;

/// <summary>Takes values to the limits of their types, and keeps as much of the ordinary value as it can.</summary>
/// <param name="random">The source of all choices.</param>
/// <param name="limit">A limit that a rejection has named. It replaces the size or number that is drawn.</param>
internal sealed class Extremes(Random random, long? limit = null)
{
    /// <summary>The copies in a long array name the tables that begin with this, one each.</summary>
    public const string NumberedTable = "numbered";

    public const int MaxItems = 1100;

    private static readonly string[] _letters =
    [
        .. "$/.:;,%\"\\'{*<- \t\n\0\u0001\u007fé\u2028\uFEFF\uFFFF".Select(letter => $"{letter}"),
        "😀",
        Call.NotUnicode,
    ];

    /// <summary>Copies <paramref name="outer"/> with an extreme value at the path, which it creates.</summary>
    public JsonNode? Change(JsonNode? outer, Shape shape, ReadOnlySpan<string> path)
    {
        if (path is not [var name, .. var rest])
        {
            // An option that the scenario leaves out is also worth trying with an ordinary value.
            return outer is null && random.Next(3) == 0 ? Ordinary(shape) : Of(outer ?? Ordinary(shape), shape);
        }

        var copy = outer?.DeepClone() ?? Ordinary(shape);
        if (copy is JsonArray items)
        {
            var at = random.Next(items.Count);
            var changed = Change(items.ElementAtOrDefault(at), shape[Shape.Each], rest);
            items.RemoveRange(at, Math.Min(1, items.Count));
            items.Insert(at, changed);
            return items;
        }

        var members = copy as JsonObject ?? [];
        members[name] = Change(members[name], shape[name], rest);
        if (name.EndsWith("64", StringComparison.Ordinal))
        {
            // A member such as key64 excludes key.
            members.Remove(name[..^2]);
        }

        return members;
    }

    /// <summary>A name that most rules for names still allow.</summary>
    public string Name(string ordinary) =>
        random.Next(3) == 0
            ? ordinary + Pick(_letters)
            : ordinary.PadRight(Pick(64, 64, 128, 128, 256, 1023, 1024), 'x');

    private JsonNode? Of(JsonNode ordinary, Shape shape)
    {
        if (random.Next(shape.Type is null ? 4 : 20) == 0)
        {
            return Any();
        }

        if (shape.Words.Count > 0 && random.Next(3) > 0)
        {
            return Ordinary(shape);
        }

        return ordinary.GetValueKind() switch
        {
            JsonValueKind.Array => Many(ordinary.AsArray(), shape),
            JsonValueKind.Object => Reshaped(ordinary.AsObject(), shape),
            JsonValueKind.True or JsonValueKind.False => !(bool)ordinary,
            _ when shape.Type == "integer" => Call.Parse($"{Integer(shape)}"),
            JsonValueKind.Number => Call.Parse(Number()),
            _ when IsBase64(shape) => Convert.ToBase64String(Encoding.UTF8.GetBytes(Text("a", shape))),
            _ => Text(Call.TextOf(ordinary), shape),
        };
    }

    private JsonNode Ordinary(Shape shape) =>
        shape.Type switch
        {
            _ when shape.Words.Count > 0 => Pick([.. shape.Words]).DeepClone(),
            "object" => new JsonObject(
                shape.Required.Distinct().Select(name => KeyValuePair.Create(name, (JsonNode?)Ordinary(shape[name])))
            ),
            "array" => new JsonArray(Ordinary(shape[Shape.Each])),
            "boolean" => random.Next(2) == 0,
            "integer" or "number" => 1,
            _ when IsBase64(shape) => "YQ==",
            _ when shape.Format == "date-time" => "2030-01-31T18:00:00Z",
            _ when shape.Format.Contains("{64}", StringComparison.Ordinal) => random.GetHexString(64, lowercase: true),
            _ when shape.Format.Contains("ms|", StringComparison.Ordinal) => "1s",
            // Not every duration has a pattern.
            _ => Pick("a", "1s"),
        };

    private static bool IsBase64(Shape shape) => shape.Format is "byte" or "base64";

    private JsonNode? Any()
    {
        var depth = Pick(48, 48, 64) + random.Next(-7, 2);
        return random.Next(6) switch
        {
            0 => Call.Parse(Number()),
            1 or 2 => Text("a", new()),
            3 => Call.Parse(
                Pick($"{Repeat("[", depth)}{Repeat("]", depth)}", $"{Repeat("{\"a\":", depth)}1{Repeat("}", depth)}")
            ),
            4 => Call.Parse($"[{Repeat("0,", Size(new(), 70_000))}0]"),
            _ => Call.Parse(Pick("null", "true", "[]", "{}", "\"\"", "[null]", "{\"\":null}")),
        };
    }

    private string Text(string ordinary, Shape shape)
    {
        if (ordinary is [>= '0' and <= '9', .., 's' or 'h'] && random.Next(4) > 0)
        {
            var amount = Pick<object>(
                0,
                1,
                24,
                100,
                365,
                "0.0000001",
                Integer(shape),
                TimeSpan.MaxValue.Days,
                long.MaxValue / 10_000
            );
            return $"{limit ?? amount}{Pick("ms", "s", "m", "h", "d")}";
        }

        if (ordinary is [_, _, _, _, '-', .., 'Z'])
        {
            return Pick(
                    "0001-01-01T00:00:00",
                    "1969-12-31T23:59:60",
                    "9999-12-31T23:59:59",
                    "9999-12-31T23:59:59.999999999"
                ) + Pick("Z", "+14:00", "-23:59");
        }

        if (ordinary is [>= '0' and <= '9'] && random.Next(4) > 0)
        {
            return Number();
        }

        var filler = Pick("x", "x", "9", Pick(_letters), Pick(_letters));
        // A limit may count characters or bytes.
        var count = (Size(shape, 4 << 20) - ordinary.Length) / Pick(filler.Length, Encoding.UTF8.GetByteCount(filler));
        return random.Next(10) switch
        {
            0 => Pick("", "..", "null", Pick(_letters)),
            1 => Pick(_letters) + ordinary,
            2 => ordinary + Pick(_letters),
            // Filters, fences and entity tags have numbers in their text.
            3 => ordinary is ['"', ..]
                ? $"\"{Integer(shape)}\""
                : ordinary[..(ordinary.LastIndexOfAny([':', ';']) + 1)] + Number(),
            _ => ordinary + Repeat(filler, count),
        };
    }

    private string Number()
    {
        var digits = Repeat(Pick("9", "0"), Size(new(), 2002) - 1);
        var exponent = $"e{Pick("", "", "-")}{Pick(Boundary(), Boundary(), Pick(308, 400, 1000))}";
        return Pick("", "-")
            + Pick(
                $"{Boundary()}",
                $"9{digits}",
                $"0.{digits}1",
                $"9{digits}.{digits}9",
                $"{Pick(0, 1)}{exponent}",
                $"9.99{exponent}"
            );
    }

    private BigInteger Integer(Shape shape)
    {
        var drawn =
            shape.Bounds.Count > 0 && random.Next(3) == 0 ? Pick([.. shape.Bounds]) : Pick(1, 1, 1, -1) * Boundary();
        return limit ?? drawn;
    }

    private BigInteger Boundary() =>
        (BigInteger.One << Pick(0, 0, 8, 16, 31, 32, 52, 53, 63, 63, 63, 64)) + Pick(-1, -1, 0, 1);

    /// <summary>A length around a stated limit, or around one at which a field of some format would overflow.</summary>
    private int Size(Shape shape, int maximum)
    {
        var size =
            shape.Bounds.Count > 0 && random.Next(3) > 0 ? shape.Bounds.Max()
            : random.Next(12) == 0 ? Pick(1 << 20, 3 << 19, 4 << 20) - Pick(0, random.Next(256))
            : Pick(16, 64, 128, 256, 1000, 1024, 4096, 16_000, 32_768, 65_536, 65_536, 131_072);
        size += Pick(-1, 0, 0, 1);
        return (int)Math.Min(limit ?? size, maximum);
    }

    /// <summary>Copies one item. The copies are equal, or differ in one text.</summary>
    private JsonArray Many(JsonArray items, Shape shape)
    {
        var item = items.ElementAtOrDefault(random.Next(items.Count)) ?? Ordinary(shape[Shape.Each]);
        var texts = (item as JsonObject ?? []).Where(member => member.Value?.GetValueKind() == JsonValueKind.String);
        var varied = Pick([
            null,
            .. texts.Select(member => member.Key).Where(name => shape[Shape.Each][name].Words is []),
        ]);
        var count = Size(shape, Math.Min(MaxItems, (4 << 20) / Call.JsonOf(item).Length));
        var kept = items.Take(Pick(0, 0, items.Count)).Select(each => each?.DeepClone());
        return random.Next(8) == 0 ? [] : [.. kept.Concat(Enumerable.Range(0, count).Select(Copy)).Take(count)];

        JsonNode? Copy(int number)
        {
            var copy = item.DeepClone();
            if (varied is not null)
            {
                copy[varied] = $"{(varied == "table" ? NumberedTable : copy[varied])}{number}";
            }

            return copy.GetValueKind() == JsonValueKind.String && shape[Shape.Each] is { Format: "", Words: [] }
                ? $"{copy}{number}"
                : copy;
        }
    }

    /// <summary>Removes a member. A map may instead get one with an extreme name, or many.</summary>
    private JsonObject Reshaped(JsonObject ordinary, Shape shape)
    {
        var copy = ordinary.DeepClone().AsObject();
        var (name, value) =
            copy.Count > 0 ? copy.GetAt(random.Next(copy.Count)) : new("a", Ordinary(shape[Shape.Each]));
        if (shape.Members.Keys.Any(member => member != Shape.Each) || random.Next(4) == 0)
        {
            copy.Remove(name);
            return copy;
        }

        var count = Size(shape, Math.Min(70_000, (4 << 20) / Call.JsonOf(copy).Length));
        foreach (
            var added in random.Next(2) == 0
                ? [Text(name, new())]
                : Enumerable.Range(0, count).Skip(copy.Count).Select(at => $"m{at}")
        )
        {
            copy[added] = value?.DeepClone();
        }

        return copy;
    }

    private static string Repeat(string text, int count) =>
        new StringBuilder().Insert(0, text, Math.Max(count, 0)).ToString();

    private T Pick<T>(params ReadOnlySpan<T> choices) => choices[random.Next(choices.Length)];
}
