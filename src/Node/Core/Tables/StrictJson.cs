using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Rejects JSON that is grammatical, but that parsers could read differently: duplicate members (some take the first
/// and some the last), unpaired surrogates, extremely long or large numbers, and nesting deeper than some parsers
/// allow. An error names the path of the wrong value; an empty path means the whole text.
/// </summary>
internal static class StrictJson
{
    /// <summary>
    /// The maximum nesting of objects and arrays. It is well below the 64 that most parsers allow, because responses
    /// nest the rows further.
    /// </summary>
    public const int MaximumDepth = 48;

    /// <summary>
    /// The maximum length of a number. It fits the longest value of a sum column: 1,000 digits on each side of the
    /// point, the point, and a sign.
    /// </summary>
    public const int MaxNumberLength = 2002;

    public const int LargestExponent = 400;

    /// <summary>
    /// The parser's own limit on nesting. It is a little higher, so that this class rejects deep nesting first, with an
    /// error that names the path.
    /// </summary>
    private const int ParserDepth = MaximumDepth + 8;

    /// <summary>
    /// The maximum number of values, names and brackets, which depends on the node's memory. A short text can need much
    /// of it: a parsed document takes 12 bytes for each token, in a pooled buffer that grows by doubling.
    /// </summary>
    private static readonly long _maxTokens = MemoryPlan.OfProcess.JsonTokens;

    /// <summary>The parser options for requests: no comments, and no trailing commas.</summary>
    public static JsonDocumentOptions Options { get; } = new() { MaxDepth = ParserDepth };

    /// <summary>Returns the first validation error.</summary>
    /// <returns>Null when there is none.</returns>
    public static ValidationError? Check(ReadOnlySpan<byte> json) => Check(json, _maxTokens);

    /// <summary>Returns the first validation error, with a given limit on values, names and brackets.</summary>
    public static ValidationError? Check(ReadOnlySpan<byte> json, long maxTokens)
    {
        if (!Utf8.IsValid(json))
        {
            return new ValidationError("", $"is not UTF-8 (byte {FirstInvalid(json)})");
        }

        var tracker = new PathTracker();
        var reader = new Utf8JsonReader(json, new JsonReaderOptions { MaxDepth = ParserDepth });
        try
        {
            for (var tokens = 1L; reader.Read(); tokens++)
            {
                if (tokens > maxTokens)
                {
                    return new ValidationError(
                        "",
                        $"has more than {maxTokens} values, names and brackets, which is the limit for this node's "
                            + "memory: send it in parts, or give the nodes more memory",
                        ValidationErrorKind.TooLong
                    );
                }

                if (tracker.Visit(ref reader) is { } error)
                {
                    return error;
                }
            }

            return null;
        }
        catch (JsonException malformed)
        {
            return new ValidationError(
                tracker.Path,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"is not JSON: syntax error or unexpected end at line {malformed.LineNumber + 1}, byte "
                        + $"{malformed.BytePositionInLine + 1}"
                )
            );
        }
    }

    /// <summary>The position of the first byte that is not valid UTF-8, counted from 1.</summary>
    private static int FirstInvalid(ReadOnlySpan<byte> text)
    {
        var at = 0;
        while (Rune.DecodeFromUtf8(text[at..], out _, out var length) == OperationStatus.Done)
        {
            at += length;
        }

        return at + 1;
    }

    /// <summary>Tracks the current path, and the member names seen in each enclosing object.</summary>
    private sealed class PathTracker
    {
        // The levels from _depth on have ended, and are used again.
        private readonly List<Level> _levels = [];
        private int _depth;

        public string Path
        {
            get
            {
                var path = "";
                foreach (var level in _levels.Take(_depth))
                {
                    if (level.IsArray)
                    {
                        // The level is an array. An error before its first item is reported at index 0.
                        path = JsonPaths.Item(path, Math.Max(0, level.At));
                    }
                    else if (level.Name is not null)
                    {
                        path = JsonPaths.Member(path, level.Name);
                    }
                }

                return path;
            }
        }

        /// <summary>Checks the reader's current token, and updates the path. Returns the error, or null.</summary>
        public ValidationError? Visit(ref Utf8JsonReader reader)
        {
            switch (reader.TokenType)
            {
                case JsonTokenType.PropertyName:
                    return VisitName(ref reader);
                case JsonTokenType.StartObject or JsonTokenType.StartArray:
                    return Begin(isArray: reader.TokenType == JsonTokenType.StartArray);
                case JsonTokenType.EndObject or JsonTokenType.EndArray:
                    _depth--;
                    return null;
                case JsonTokenType.String:
                    Count();
                    return IsText(ref reader, out _)
                        ? null
                        : new ValidationError(Path, "has half of a surrogate pair, which is not valid Unicode");
                case JsonTokenType.Number:
                    Count();
                    return CheckNumber(reader.ValueSpan) is { } wrong ? new ValidationError(Path, wrong) : null;
                default:
                    Count();
                    return null;
            }
        }

        private ValidationError? Begin(bool isArray)
        {
            Count();
            if (_depth == MaximumDepth)
            {
                return new ValidationError(Path, $"nests deeper than {MaximumDepth} objects and arrays");
            }

            if (_depth == _levels.Count)
            {
                _levels.Add(new Level());
            }

            var level = _levels[_depth++];
            (level.IsArray, level.Name, level.At) = (isArray, null, -1);
            return null;
        }

        private ValidationError? VisitName(ref Utf8JsonReader reader)
        {
            var level = _levels[_depth - 1];
            var (names, at) = (level.Names, level.At + 1);

            // The objects of a list mostly repeat the names of the one before, which are known to differ.
            if (at < names.Count && !reader.ValueIsEscaped && Ascii.Equals(reader.ValueSpan, names.GetAt(at).Key))
            {
                level.Name = names.GetAt(at).Key;
                return null;
            }

            while (names.Count > at)
            {
                names.RemoveAt(names.Count - 1);
            }

            if (!IsText(ref reader, out var name))
            {
                return new ValidationError(
                    Path,
                    "has a field whose name has half of a surrogate pair, which is not valid Unicode"
                );
            }

            level.Name = name;
            return names.TryAdd(name, true) ? null : new ValidationError(Path, "is specified twice");
        }

        /// <summary>
        /// Advances the index of the innermost level to the value that starts now.
        /// </summary>
        private void Count()
        {
            if (_depth > 0)
            {
                _levels[_depth - 1].At++;
            }
        }

        /// <summary>
        /// Whether a string or a name has no unpaired surrogate, which only an escape can produce. A string value
        /// without escapes is not decoded, and <paramref name="text"/> stays empty for it.
        /// </summary>
        private static bool IsText(ref Utf8JsonReader reader, out string text)
        {
            text = "";
            if (!reader.ValueIsEscaped && reader.TokenType == JsonTokenType.String)
            {
                return true;
            }

            try
            {
                text = reader.GetString()!;
                return true;
            }
            catch (InvalidOperationException)
            {
                return false;
            }
        }
    }

    /// <summary>Says what is wrong with a number; null if nothing is.</summary>
    private static string? CheckNumber(ReadOnlySpan<byte> number)
    {
        if (number.Length > MaxNumberLength)
        {
            return $"is a number of {number.Length} characters: at most {MaxNumberLength} are allowed";
        }

        var exponentAt = number.IndexOfAny((byte)'e', (byte)'E');
        if (exponentAt < 0)
        {
            return null;
        }

        var isBounded =
            int.TryParse(
                number[(exponentAt + 1)..],
                NumberStyles.AllowLeadingSign,
                CultureInfo.InvariantCulture,
                out var exponent
            )
            && Math.Abs((long)exponent) <= LargestExponent;
        return isBounded
            ? null
            : $"is a number out of range: its exponent must be at most {LargestExponent}, and at least "
                + $"-{LargestExponent}";
    }

    private sealed class Level
    {
        public bool IsArray { get; set; }

        /// <summary>The set of names so far, followed by the remaining ones of the last object at this depth.</summary>
        public OrderedDictionary<string, bool> Names => field ??= [];

        /// <summary>The member that is being read.</summary>
        public string? Name { get; set; }

        /// <summary>The index of the value that is being read; -1 before the first.</summary>
        public int At { get; set; }
    }
}
