using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

internal enum Limit
{
    /// <summary>Requests a second. Each operation of a transaction, batch or upload is one.</summary>
    Requests,

    /// <summary>Bytes of request bodies and of documents' updates, a second.</summary>
    WriteBytes,

    /// <summary>Bytes of rows that are read, a second.</summary>
    ReadBytes,

    /// <summary>Requests, feeds, watches and documents at a time.</summary>
    Open,
}

/// <summary>How much one caller may use of each node. Null means no limit.</summary>
internal sealed record CallerLimits(long? Requests, long? WriteBytes, long? ReadBytes, long? Open)
{
    public const int MaxValue = int.MaxValue;

    /// <summary>The names of the limits in JSON and in metrics, indexed by <see cref="Limit"/>.</summary>
    public static ImmutableArray<string> Names { get; } = ["requests", "writeBytes", "readBytes", "open"];

    public static CallerLimits None { get; } = new(null, null, null, null);

    /// <summary>The defaults for a signed-in user whose rights are limited to some rows.</summary>
    public static CallerLimits OfSignedInUser { get; } =
        new(Requests: 200, WriteBytes: 1 << 20, ReadBytes: 16 << 20, Open: 64);

    public bool IsEmpty => this is { Requests: null, WriteBytes: null, ReadBytes: null, Open: null };

    public long? this[Limit limit] =>
        limit switch
        {
            Limit.Requests => Requests,
            Limit.WriteBytes => WriteBytes,
            Limit.ReadBytes => ReadBytes,
            _ => Open,
        };

    /// <summary>Reads the member <c>limits</c> of an object; <see cref="None"/> if it is missing.</summary>
    public static CallerLimits Read(ObjectReader reader) => None.Patch(reader);

    /// <summary>Applies the member <c>limits</c> of an object as a merge patch, in which null removes.</summary>
    public CallerLimits Patch(ObjectReader reader) => reader.Parse("limits", Merge, absent: this);

    /// <summary>These limits, with a default for each one that is not set.</summary>
    public CallerLimits Or(CallerLimits defaults) =>
        new(
            Requests ?? defaults.Requests,
            WriteBytes ?? defaults.WriteBytes,
            ReadBytes ?? defaults.ReadBytes,
            Open ?? defaults.Open
        );

    /// <summary>The higher value of each limit that both set, and otherwise the one that is set.</summary>
    public CallerLimits Max(CallerLimits other)
    {
        return new(Higher(Limit.Requests), Higher(Limit.WriteBytes), Higher(Limit.ReadBytes), Higher(Limit.Open));

        long? Higher(Limit limit) => this[limit] > other[limit] ? this[limit] : other[limit] ?? this[limit];
    }

    /// <summary>Writes the member <c>limits</c>, unless there are none.</summary>
    public void Write(Utf8JsonWriter json)
    {
        if (IsEmpty)
        {
            return;
        }

        json.WriteStartObject("limits");
        foreach (var limit in Enum.GetValues<Limit>())
        {
            if (this[limit] is { } value)
            {
                json.WriteNumber(Names[(int)limit], value);
            }
        }

        json.WriteEndObject();
    }

    /// <summary>Applies an object of limits as a merge patch.</summary>
    public ValidationError? Merge(JsonElement json, out CallerLimits merged)
    {
        if (json.ValueKind == JsonValueKind.Null)
        {
            merged = None;
            return null;
        }

        var reader = new ObjectReader(json);
        merged = new(Patched(Limit.Requests), Patched(Limit.WriteBytes), Patched(Limit.ReadBytes), Patched(Limit.Open));
        reader.End();
        return reader.Fault;

        long? Patched(Limit limit)
        {
            var name = Names[(int)limit];
            if (reader.Kind(name) != JsonValueKind.Null)
            {
                return reader.Integer(name, min: 1, MaxValue) ?? this[limit];
            }

            // An explicit null removes the limit. Reading the member keeps End from reporting it as unknown.
            _ = reader.Optional(name);
            return null;
        }
    }
}
