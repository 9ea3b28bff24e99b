using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Reads the members of a request that name keys, ranges and leases.</summary>
internal static class RowMembers
{
    /// <summary>Reads a key, a prefix or a bound of a range.</summary>
    /// <param name="name">
    /// The member. For <c>kv</c>, the same name with the suffix 64 may give the bytes as base64.
    /// </param>
    /// <param name="mayBeEmpty">Whether it is a bound or a prefix, not a key.</param>
    /// <returns>Null when there is none.</returns>
    public static byte[]? Key(this ObjectReader reader, string name, string table, bool mayBeEmpty = false)
    {
        var key = reader.Utf8(name);
        // Only kv, the one table whose rows are not JSON objects, has keys that may be any bytes.
        if (!TableNames.HasObjects(table) && reader.Has($"{name}64"))
        {
            if (key is not null)
            {
                reader.Fail($"{name}64", $"can't be combined with {name}: specify only one of them");
            }

            key = reader.Base64($"{name}64");
        }

        if (key is null)
        {
            return null;
        }

        if (Keys.Check(name, key, mayBeEmpty, table) is { } problem)
        {
            // The message starts with the member's name, which Fail adds again.
            reader.Fail(name, problem.Detail[(name.Length + 1)..]);
        }

        return key;
    }

    public static byte[] RequiredKey(this ObjectReader reader, string table)
    {
        var key = reader.Key("key", table);
        if (key is null)
        {
            reader.Fail("key", "is missing");
        }

        return key ?? [];
    }

    /// <summary>Reads a prefix, and the bounds that narrow it.</summary>
    public static KeyRange Range(this ObjectReader reader, string table)
    {
        var prefix = reader.Key("prefix", table, mayBeEmpty: true);
        var start = reader.Key("start", table, mayBeEmpty: true);
        var end = reader.Key("end", table, mayBeEmpty: true);
        // An empty end means no bound.
        if (start is not null && end is { Length: > 0 } && end.AsSpan().SequenceCompareTo(start) < 0)
        {
            reader.Fail("end", "is before start");
        }

        return KeyRange.Prefix(prefix).Within(new KeyRange(start, end));
    }

    /// <summary>Converts the text of the member <c>ttl</c> to milliseconds; 0 for none.</summary>
    public static long Ttl(this ObjectReader reader, string? text)
    {
        var milliseconds = 0L;
        if (text is not null && LeaseChecks.ReadRowTtl(text, out milliseconds) is { } problem)
        {
            // The message starts with the member's name, which Fail adds again.
            reader.Fail("ttl", problem.Detail["ttl ".Length..]);
        }

        return milliseconds;
    }

    /// <summary>Reads a lease's id, as a number or a string; null when the member is missing.</summary>
    public static long? Lease(this ObjectReader reader, string name)
    {
        if (reader.Kind(name) != JsonValueKind.String)
        {
            return reader.Integer(name, 1, long.MaxValue);
        }

        var id = Numbers.Read(reader.Text(name)!, 1, long.MaxValue);
        if (id is null)
        {
            reader.Fail(name, "is not a lease id: a positive integer is expected");
        }

        return id;
    }
}
