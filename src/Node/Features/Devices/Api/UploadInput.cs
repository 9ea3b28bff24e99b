using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Devices;

/// <summary>A change of one row, as a device sends it. It is checked against its table later.</summary>
/// <param name="Base">The row as the device saw it; null for an insert.</param>
/// <param name="Value">The row after the device's change; null for a delete.</param>
internal sealed record UploadRowInput(string Table, byte[] Key, JsonElement? Base, JsonElement? Value);

/// <summary>Rows that change atomically, as a device sends them.</summary>
/// <param name="Wins">Whether it also overwrites changes that the device has not seen.</param>
internal sealed record UploadWriteInput(string Id, bool Wins, UploadRowInput[] Rows);

/// <summary>The parsed body of an upload. It is valid only as long as the JSON that it was read from.</summary>
/// <param name="Sender">The device; null if the upload names none, and so is not recorded.</param>
internal sealed record UploadInput(UploadSender? Sender, UploadWriteInput[] Writes)
{
    /// <summary>The maximum number of rows in all writes together, which also limits the number of writes.</summary>
    public const int MaxRows = 1000;

    /// <summary>The maximum length of a device's id and of a write's id, in characters.</summary>
    public const int MaxIdLength = 1024;

    /// <summary>Reads a body.</summary>
    /// <returns>The error; null if the body is well-formed.</returns>
    public static ValidationError? Read(JsonElement json, ReadOnlySpan<byte> body, out UploadInput input)
    {
        // The reader continues after an error, and keeps the first one as its Fault. End rejects unknown members.
        var reader = new ObjectReader(json);
        var device = ReadId(reader, "device");
        var number = reader.Integer("number", 0, long.MaxValue - 1);
        if ((device is null) != (number is null))
        {
            reader.Fail(
                device is null ? "device" : "number",
                "is missing: device and number must be specified together"
            );
        }

        var writes = ReadList(reader, "writes", ReadWrite);
        reader.End();
        if (writes.Sum(static write => write.Rows.Length) > MaxRows)
        {
            reader.Fail(
                new ValidationError("writes", $"have more than {MaxRows} rows in total", ValidationErrorKind.TooLong)
            );
        }

        // Only a hash is stored: a reader of $devices must not learn an id, because the id alone identifies a device.
        var key = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(device ?? "")));
        // The body's hash tells a retry of an upload from another upload with the same number.
        var sender = number is { } uploadNumber
            ? new UploadSender(Encoding.ASCII.GetBytes(key), uploadNumber, Hash128.Read(SHA256.HashData(body)))
            : null;
        input = new UploadInput(sender, writes);
        return reader.Fault;
    }

    private static UploadWriteInput ReadWrite(ObjectReader reader) =>
        new(Required(reader, "id", ReadId(reader, "id")) ?? "", reader.Flag("wins"), ReadList(reader, "rows", ReadRow));

    private static UploadRowInput ReadRow(ObjectReader reader) =>
        new(
            Required(reader, "table", reader.Text("table")) ?? "",
            Required(reader, "key", reader.Utf8("key")) ?? [],
            UnlessNull(reader.Optional("base")),
            UnlessNull(reader.Required("value"))
        );

    private static JsonElement? UnlessNull(JsonElement? json) => json?.ValueKind == JsonValueKind.Null ? null : json;

    private static T? Required<T>(ObjectReader reader, string name, T? value)
        where T : class
    {
        if (value is null)
        {
            reader.Fail(name, "is missing");
        }

        return value;
    }

    private static string? ReadId(ObjectReader reader, string name)
    {
        var id = reader.Text(name);
        if (id is { Length: 0 or > MaxIdLength })
        {
            reader.Fail(name, $"must have 1 to {MaxIdLength} characters");
        }

        return id;
    }

    private static T[] ReadList<T>(ObjectReader reader, string name, Func<ObjectReader, T> read)
    {
        var list = reader.Required(name);
        if (list.ValueKind != JsonValueKind.Array)
        {
            reader.Fail(name, "must be an array");
            return [];
        }

        if (list.GetArrayLength() > MaxRows)
        {
            reader.Fail(new ValidationError(name, $"has more than {MaxRows} items", ValidationErrorKind.TooLong));
            return [];
        }

        var items = new List<T>(list.GetArrayLength());
        foreach (var json in list.EnumerateArray())
        {
            var item = new ObjectReader(json);
            items.Add(read(item));
            item.End();
            if (item.Fault is { } fault)
            {
                reader.Fail(fault.In(JsonPaths.Item(name, items.Count - 1)));
                return [];
            }
        }

        return [.. items];
    }
}
