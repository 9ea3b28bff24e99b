using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Configuration;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Takes the members of a JSON object one by one. The first fault stays; what is taken after it is of no use. Every
/// member must be taken by somebody.
/// </summary>
internal sealed class ObjectReader
{
    private readonly JsonElement _json;
    private readonly List<string> _known = [];
    private int _taken;

    /// <summary>Begins with an object, which is strict JSON already.</summary>
    public ObjectReader(JsonElement json)
    {
        if (json.ValueKind != JsonValueKind.Object)
        {
            Fault = new Fault("", $"is {ColumnTypes.Describe(json)}: an object is expected");
            return;
        }

        _json = json;
    }

    /// <summary>The first thing that is wrong; null when nothing is.</summary>
    public Fault? Fault { get; private set; }

    /// <summary>Whether a member is stated that has not been taken.</summary>
    public bool Has(string name) => Find(name, out _);

    /// <summary>What kind of value a member has; undefined when there is none.</summary>
    public JsonValueKind Kind(string name) => Find(name, out var value) ? value.ValueKind : JsonValueKind.Undefined;

    /// <summary>Notes what is wrong with a member.</summary>
    public void Fail(string name, string detail) => Fail(new Fault(name, detail));

    /// <summary>Notes what is wrong.</summary>
    public void Fail(Fault fault) => Fault ??= fault;

    /// <summary>Takes any value; null when there is none.</summary>
    public JsonElement? Take(string name)
    {
        var isThere = Find(name, out var value);
        _known.Add(name);
        if (!isThere)
        {
            return null;
        }

        _taken++;
        return value;
    }

    /// <summary>Takes any value, which must be there.</summary>
    public JsonElement Required(string name)
    {
        var value = Take(name);
        if (value is null)
        {
            Fail(name, "is missing");
        }

        return value ?? default;
    }

    /// <summary>Takes a string; null when there is none.</summary>
    public string? Text(string name) => TakeText(name)?.GetString();

    /// <summary>Takes a string as UTF-8; null when there is none.</summary>
    public byte[]? Utf8(string name)
    {
        if (TakeText(name) is not { } value)
        {
            return null;
        }

        // Strict JSON is UTF-8 itself: without escapes, the text is what stands between the quotes.
        var text = JsonMarshal.GetRawUtf8Value(value)[1..^1];
        return text.Contains((byte)'\\') ? Encoding.UTF8.GetBytes(value.GetString()!) : text.ToArray();
    }

    /// <summary>Takes a switch; off when there is none.</summary>
    public bool Switch(string name)
    {
        if (Take(name) is not { } value)
        {
            return false;
        }

        if (value.ValueKind is not (JsonValueKind.True or JsonValueKind.False))
        {
            Fail(name, $"is {ColumnTypes.Describe(value)}: true or false is expected");
        }

        return value.ValueKind == JsonValueKind.True;
    }

    /// <summary>Takes a whole number within bounds; null when there is none.</summary>
    public long? Whole(string name, long least, long most)
    {
        if (Take(name) is not { } value)
        {
            return null;
        }

        if (WholeNumber.Of(value) is { } number && number >= least && number <= most)
        {
            return number;
        }

        Fail(name, string.Create(CultureInfo.InvariantCulture, $"is no whole number from {least} to {most}"));
        return null;
    }

    /// <summary>Takes a key, or what keys begin with or end before.</summary>
    /// <param name="name">The member; of <c>kv</c> also that with 64 behind it, for bytes that are no text.</param>
    /// <param name="table">The table.</param>
    /// <param name="mayBeEmpty">Whether it is a bound or a prefix, not a key.</param>
    /// <returns>Null when there is none.</returns>
    public byte[]? Key(string name, string table, bool mayBeEmpty = false)
    {
        var key = Utf8(name);
        if (!TableNames.HasObjects(table) && Has($"{name}64"))
        {
            if (key is not null)
            {
                Fail($"{name}64", $"is stated beside {name}: one or the other");
            }

            key = Base64($"{name}64");
        }

        if (key is null)
        {
            return null;
        }

        if (Keys.Check(name, key, mayBeEmpty, table) is { } problem)
        {
            Fault ??= new Fault(name, problem.Detail[(name.Length + 1)..]);
        }

        return key;
    }

    /// <summary>Takes a key that must be there.</summary>
    public byte[] RequiredKey(string table)
    {
        var key = Key("key", table);
        if (key is null)
        {
            Fail("key", "is missing");
        }

        return key ?? [];
    }

    /// <summary>Takes a prefix, or the bounds of a range.</summary>
    public KeyRange Range(string table)
    {
        var (prefix, start, end) = (Key("prefix", table, true), Key("start", table, true), Key("end", table, true));
        if (prefix is not null && (start is not null || end is not null))
        {
            Fail("prefix", "does not go with start or end: state one or the other");
        }

        if (start is not null && end is { Length: > 0 } && end.AsSpan().SequenceCompareTo(start) < 0)
        {
            Fail("end", "is before start");
        }

        return prefix is not null ? KeyRange.Prefix(prefix) : new KeyRange(start, end);
    }

    /// <summary>Takes bytes as base64; null when there are none.</summary>
    public byte[]? Base64(string name)
    {
        if (TakeText(name) is not { } value)
        {
            return null;
        }

        // Lines, as base64 is often printed, are fine.
        var text = value.GetString()!;
        var bytes = new byte[text.Length];
        if (Convert.TryFromBase64String(text, bytes, out var length))
        {
            return bytes[..length];
        }

        Fail(name, "is no base64");
        return null;
    }

    /// <summary>Takes a lease's id: a number, or the same as text; null when there is none.</summary>
    public long? Lease(string name)
    {
        if (Kind(name) != JsonValueKind.String)
        {
            return Whole(name, 1, long.MaxValue);
        }

        var id = Numbers.Read(Text(name)!, 1, long.MaxValue);
        if (id is null)
        {
            Fail(name, "is no lease: a whole number from 1 is expected");
        }

        return id;
    }

    /// <summary>Refuses what nobody took.</summary>
    public void End()
    {
        if (_json.ValueKind != JsonValueKind.Object || _json.GetPropertyCount() == _taken)
        {
            return;
        }

        var name = _json.EnumerateObject().First(member => !_known.Exists(member.NameEquals)).Name;
        Fail(Places.Member("", name), $"is unknown here{NearestName.Hint(name, _known)}");
    }

    private bool Find(string name, out JsonElement value)
    {
        value = default;
        return _json.ValueKind == JsonValueKind.Object && !_known.Contains(name) && _json.TryGetProperty(name, out value);
    }

    private JsonElement? TakeText(string name)
    {
        var value = Take(name);
        if (value is null or { ValueKind: JsonValueKind.String })
        {
            return value;
        }

        Fail(name, $"is {ColumnTypes.Describe(value.Value)}: a string is expected");
        return null;
    }
}
