using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Reads rows exported by raftctl, a node's HTTP API, etcdctl or consul. They may be complete or filtered, in an array
/// or one after another.
/// </summary>
/// <param name="file">The file's text, in UTF-8.</param>
/// <param name="format">The file's format; null to detect it.</param>
/// <param name="fields">Rejects a row that has more than an export's fields, or does not fit the table.</param>
internal sealed class ImportReader(Stream file, ImportFormat? format, ExportedFields fields) : IImportReader
{
    internal const string UnpairedSurrogate = "it has an unpaired surrogate, which is not valid Unicode";

    /// <summary>The maximum number of rows to buffer while the format is undetermined.</summary>
    private const int MaxUncertain = 1_000;

    /// <summary>About 3,000 years, which still fits a <see cref="TimeSpan"/>.</summary>
    private const double MaxTtlMs = 1e14;

    private readonly JsonRecords _records = new(file, fields);
    private readonly FormatDetector _detector = new(format);

    public SortedSet<ImportFormat> Formats { get; } = [];

    public bool HasMore => _records.HasMore;

    public async IAsyncEnumerable<ImportedRow> ReadAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        // Records wait in this list while the detector can't tell their format. It observes records until it is made
        // to decide, which happens when the list is full or the file ends.
        var uncertain = new List<JsonRecord>();
        var isDecided = false;
        await foreach (var record in _records.ReadAsync(cancellation))
        {
            uncertain.Add(record);
            if (!isDecided)
            {
                _detector.Observe(record);
            }

            if (uncertain.Count == MaxUncertain)
            {
                _detector.Decide();
                isDecided = true;
            }

            if (isDecided || _detector.IsCertain)
            {
                foreach (var buffered in uncertain)
                {
                    yield return Read(buffered);
                }

                uncertain.Clear();
            }
        }

        if (uncertain.Count > 0)
        {
            _detector.Decide();
            foreach (var buffered in uncertain)
            {
                yield return Read(buffered);
            }
        }
    }

    private ImportedRow Read(JsonRecord record)
    {
        var format = _detector.Of(record);
        _ = Formats.Add(format);
        try
        {
            var row = format switch
            {
                ImportFormat.Etcd => Etcd(record),
                ImportFormat.Consul => Consul(record),
                _ => Raftctl(record),
            };
            return row with
            {
                Element = record.Element,
                Error = (row.Key.Length > 0 ? fields.Check(record) : null) ?? row.Error,
            };
        }
        catch (InvalidOperationException)
        {
            // The parser throws this for a string with invalid UTF-16.
            return new ImportedRow(record.Line, "", default) { Element = record.Element, Error = UnpairedSurrogate };
        }
    }

    private static ImportedRow Raftctl(JsonRecord record)
    {
        var row = record.Value;
        var key = Bytes(row, "key64") is { } octets ? KeyText.Of(octets) : Text(row, "key");
        if (key is null)
        {
            return Keyless(record);
        }

        var imported = new ImportedRow(record.Line, key, default)
        {
            IsLeased = row.TryGetProperty("lease", out var lease) && lease.ValueKind == JsonValueKind.Number,
            // Only a listing by raftctl or a node has revisions. It also has the time left of rows that expire.
            IsListed = row.TryGetProperty("revision", out _),
        };
        if (row.TryGetProperty("ttlMs", out var ttl) && ttl.ValueKind != JsonValueKind.Null)
        {
            if (ttl.ValueKind != JsonValueKind.Number || !ttl.TryGetDouble(out var left) || left is < 0 or > MaxTtlMs)
            {
                return imported with { Error = "its ttlMs is not a number of milliseconds" };
            }

            imported = imported with { TimeLeft = TimeSpan.FromMilliseconds(Math.Floor(left)) };
        }

        if (
            row.TryGetProperty("contentType", out var type)
            && type.ValueKind is not (JsonValueKind.String or JsonValueKind.Null)
        )
        {
            return imported with { Error = "its contentType is not a string" };
        }

        imported = imported with { ContentType = type.ValueKind == JsonValueKind.String ? type.GetString() : null };
        return WithRaftctlValue(imported, row);
    }

    /// <summary>Adds the value: bytes in <c>value64</c>, or else text or a table's row in <c>value</c>.</summary>
    private static ImportedRow WithRaftctlValue(ImportedRow imported, JsonElement row)
    {
        if (row.TryGetProperty("value64", out _))
        {
            return WithBytes(imported, row, "value64", "raftctl");
        }

        if (!row.TryGetProperty("value", out var value))
        {
            return imported with { Error = "it has no value: was it listed with --keys?" };
        }

        return value.ValueKind switch
        {
            JsonValueKind.String => imported with { Value = Encoding.UTF8.GetBytes(value.GetString()!) },
            JsonValueKind.Object => imported with
            {
                Value = JsonMarshal.GetRawUtf8Value(value).ToArray(),
                ContentType = null,
                IsObject = true,
            },
            JsonValueKind.Number or JsonValueKind.True or JsonValueKind.False => imported with
            {
                Value = JsonMarshal.GetRawUtf8Value(value).ToArray(),
            },
            JsonValueKind.Null => imported with { Error = "its value is null: use \"\" for an empty value" },
            _ => imported with { Error = "its value is an array, and not text" },
        };
    }

    private static ImportedRow Etcd(JsonRecord record)
    {
        var row = record.Value;
        if (Text(row, "key") is null)
        {
            return Keyless(record);
        }

        if (Bytes(row, "key") is not { } name)
        {
            return new ImportedRow(record.Line, "", default)
            {
                Error = "its key is not valid base64, which the etcd format requires",
            };
        }

        var key = KeyText.Of(name);

        // etcd omits an empty value, and a lease of 0.
        var imported = new ImportedRow(record.Line, key, default)
        {
            IsLeased = row.TryGetProperty("lease", out var lease) && lease.ToString() != "0",
        };
        return row.TryGetProperty("value", out _) ? WithBytes(imported, row, "value", "etcd") : imported;
    }

    private static ImportedRow Consul(JsonRecord record)
    {
        var row = record.Value;
        if ((Text(row, "key") ?? Text(row, "Key")) is not { } key)
        {
            return Keyless(record);
        }

        // Consul's HTTP API capitalizes the names, and 'consul kv export' does not.
        var name = row.TryGetProperty("Value", out _) ? "Value" : "value";
        var imported = new ImportedRow(record.Line, key, default);
        if (!row.TryGetProperty(name, out var value))
        {
            return imported with { Error = "it has no value" };
        }

        // A folder's value is null. It becomes a row with an empty value.
        return value.ValueKind == JsonValueKind.Null ? imported : WithBytes(imported, row, name, "Consul");
    }

    private static ImportedRow WithBytes(ImportedRow imported, JsonElement row, string name, string format)
    {
        var bytes = Bytes(row, name);
        var error = bytes is null ? $"its {name} is not valid base64, which the {format} format requires" : null;
        return imported with { Value = bytes, Error = error };
    }

    private static ImportedRow Keyless(JsonRecord record) =>
        new(record.Line, "", default)
        {
            Error = record.Value.TryGetProperty("changes", out _)
                ? "it is a change event from 'raftctl watch --json', not a row: export rows with 'raftctl export'"
                : "it has no key: name the key field with --key, or use --generate-keys. "
                    + JsonObjectReader.DescribeFields(record.Value),
        };

    /// <summary>A member that is a JSON string; null when there is none.</summary>
    private static string? Text(JsonElement row, string name) =>
        row.TryGetProperty(name, out var found) && found.ValueKind == JsonValueKind.String ? found.GetString() : null;

    /// <summary>Decodes a member that is a base64 string; null when there is none, or it is not base64.</summary>
    private static byte[]? Bytes(JsonElement row, string name) =>
        row.TryGetProperty(name, out var found)
        && found.ValueKind == JsonValueKind.String
        && found.TryGetBytesFromBase64(out var bytes)
            ? bytes
            : null;
}
