using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Core.Tables;

/// <summary>Parses the value of one member. The path of an error is relative to that member.</summary>
internal delegate ValidationError? ValueParser<T>(JsonElement json, out T value);

/// <summary>
/// Reads and validates the members of a JSON object in a request. Reading a member consumes it, so a second read finds
/// it missing. The reader throws nothing: it records the first error in <see cref="Fault"/>, and values read after that
/// are meaningless. A caller reads all members that it knows, calls <see cref="End"/> to reject any others, and then
/// checks <see cref="Fault"/> once.
/// </summary>
internal sealed class ObjectReader
{
    private readonly JsonElement _json;

    // The names that the caller has read or tried to read, whether or not the object has them.
    private readonly List<string> _requestedNames = new(capacity: 8);
    private readonly bool _inTextOrder;

    // How many of the requested members were present.
    private int _readCount;

    // The index, among the object's members, of the one that Fault is about; 0 without text order.
    private int _faultPosition;

    /// <summary>Starts reading an object, which was already checked to be strict JSON.</summary>
    /// <param name="inTextOrder">
    /// Whether to report the error that comes first in the text, instead of the first one found. A misspelled member is
    /// then reported before the missing member that it was meant to be.
    /// </param>
    public ObjectReader(JsonElement json, bool inTextOrder = false)
    {
        if (json.ValueKind != JsonValueKind.Object)
        {
            // The empty path means the value itself. _json stays undefined, so every member counts as missing.
            Fault = new ValidationError("", $"is {ColumnTypes.Describe(json)}: an object is expected");
            return;
        }

        _json = json;
        _inTextOrder = inTextOrder;
    }

    /// <summary>The first error; null if there is none.</summary>
    public ValidationError? Fault { get; private set; }

    /// <summary>Whether a member is present and has not been read yet.</summary>
    public bool Has(string name) => Find(name, out _);

    /// <summary>What kind of value a member has; undefined when there is none.</summary>
    public JsonValueKind Kind(string name) => Find(name, out var value) ? value.ValueKind : JsonValueKind.Undefined;

    /// <summary>Records an error about a member, unless there is an earlier one.</summary>
    public void Fail(string name, string detail) => Fail(name, new ValidationError(name, detail));

    /// <summary>Records an error, unless there is an earlier one.</summary>
    public void Fail(ValidationError fault) => Fault ??= fault;

    /// <summary>Records an error about a member. With text order, it replaces an error about a later member.</summary>
    public void Fail(string name, ValidationError fault)
    {
        // Without text order, all errors have position 0, so the first one found stays. With it, a missing member comes
        // after all that are present.
        var position = _inTextOrder ? _json.EnumerateObject().TakeWhile(member => !member.NameEquals(name)).Count() : 0;
        if (Fault is null || position < _faultPosition)
        {
            Fault = fault;
            _faultPosition = position;
        }
    }

    /// <summary>Reads a member with a parser; returns <paramref name="absent"/> when there is none.</summary>
    public T Parse<T>(string name, ValueParser<T> parse, T absent)
    {
        if (Optional(name) is not { } json)
        {
            return absent;
        }

        if (parse(json, out var value) is { } fault)
        {
            // In puts the member's name in front of the error's path.
            Fail(name, fault.In(name));
        }

        return value;
    }

    /// <summary>Reads an array with a parser for its items; empty when the member is missing.</summary>
    public ImmutableArray<T> List<T>(string name, int min, int max, ValueParser<T> parseItem)
    {
        if (Optional(name) is not { } list)
        {
            return [];
        }

        if (list.ValueKind != JsonValueKind.Array || list.GetArrayLength() < min || list.GetArrayLength() > max)
        {
            Fail(name, string.Create(CultureInfo.InvariantCulture, $"is not a list of {min} to {max} items"));
            return [];
        }

        var items = ImmutableArray.CreateBuilder<T>();
        foreach (var json in list.EnumerateArray())
        {
            if (parseItem(json, out var item) is { } fault)
            {
                Fail(name, fault.In(JsonPaths.Item(name, items.Count)));
                return [];
            }

            items.Add(item);
        }

        return items.ToImmutable();
    }

    public static ValidationError? ParseText(JsonElement json, out string text)
    {
        var isText = json.ValueKind == JsonValueKind.String;
        text = isText ? json.GetString()! : "";
        return isText ? null : new ValidationError("", $"is {ColumnTypes.Describe(json)}: a string is expected");
    }

    /// <summary>Reads a value of any kind; null when the member is missing.</summary>
    public JsonElement? Optional(string name)
    {
        var isPresent = Find(name, out var value);
        _requestedNames.Add(name);
        if (!isPresent)
        {
            return null;
        }

        _readCount++;
        return value;
    }

    /// <summary>Reads a required value of any kind.</summary>
    public JsonElement Required(string name)
    {
        var value = Optional(name);
        if (value is null)
        {
            Fail(name, "is missing");
        }

        return value ?? default;
    }

    /// <summary>Reads a string; null when the member is missing.</summary>
    public string? Text(string name) => OptionalString(name)?.GetString();

    /// <summary>Reads a string as UTF-8; null when the member is missing.</summary>
    public byte[]? Utf8(string name)
    {
        if (OptionalString(name) is not { } value)
        {
            return null;
        }

        // Strict JSON is UTF-8 itself: without escapes, the text is the bytes between the quotes.
        var text = JsonMarshal.GetRawUtf8Value(value)[1..^1];
        return text.Contains((byte)'\\') ? Encoding.UTF8.GetBytes(value.GetString()!) : text.ToArray();
    }

    /// <summary>Reads a Boolean; false when the member is missing.</summary>
    public bool Flag(string name)
    {
        if (Optional(name) is not { } value)
        {
            return false;
        }

        if (value.ValueKind is not (JsonValueKind.True or JsonValueKind.False))
        {
            Fail(name, $"is {ColumnTypes.Describe(value)}: true or false is expected");
        }

        return value.ValueKind == JsonValueKind.True;
    }

    /// <summary>Reads an integer within bounds; null when the member is missing.</summary>
    public long? Integer(string name, long min, long max)
    {
        if (Optional(name) is not { } value)
        {
            return null;
        }

        if (WholeNumber.Of(value) is { } number && number >= min && number <= max)
        {
            return number;
        }

        Fail(name, string.Create(CultureInfo.InvariantCulture, $"is not an integer from {min} to {max}"));
        return null;
    }

    /// <summary>Reads bytes as base64; null when the member is missing.</summary>
    public byte[]? Base64(string name)
    {
        if (OptionalString(name) is not { } value)
        {
            return null;
        }

        // Line breaks are accepted, because base64 is often printed with them.
        var text = value.GetString()!;
        var bytes = new byte[text.Length];
        if (Convert.TryFromBase64String(text, bytes, out var length))
        {
            return bytes[..length];
        }

        Fail(name, $"is not valid base64: {Base64Fault.Of(text)}");
        return null;
    }

    /// <summary>
    /// Records an error for the first member that was not read, because it is unknown or a duplicate.
    /// </summary>
    public void End()
    {
        if (_json.ValueKind != JsonValueKind.Object || _json.GetPropertyCount() == _readCount)
        {
            return;
        }

        // Each requested name accounts for one member. The first member that is left over has a name that was never
        // requested, or that an earlier member has used up. With "a" requested, that is "b" in {"a":1,"b":2}, and the
        // second "a" in {"a":1,"a":2}.
        var unusedNames = _requestedNames.ToHashSet();
        var name = _json.EnumerateObject().First(member => !unusedNames.Remove(member.Name)).Name;
        var detail = _requestedNames.Contains(name)
            ? "is specified twice"
            : $"is not a known field{NearestName.Hint(name, _requestedNames)}";
        Fail(name, new ValidationError(JsonPaths.Member("", name), detail));
    }

    private bool Find(string name, out JsonElement value)
    {
        value = default;
        return _json.ValueKind == JsonValueKind.Object
            && !_requestedNames.Contains(name)
            && _json.TryGetProperty(name, out value);
    }

    private JsonElement? OptionalString(string name)
    {
        var value = Optional(name);
        if (value is null or { ValueKind: JsonValueKind.String })
        {
            return value;
        }

        Fail(name, $"is {ColumnTypes.Describe(value.Value)}: a string is expected");
        return null;
    }
}
