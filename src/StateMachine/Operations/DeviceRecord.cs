using System.Buffers;
using System.Collections.Immutable;
using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine;

/// <summary>
/// A row of <see cref="SystemTables.Devices"/>: the outcome of the last upload of a device, which is a program that
/// writes offline. If the device retries that upload, it gets this outcome, and nothing is applied again.
/// </summary>
/// <param name="Number">The upload's number. A device counts its uploads from 1.</param>
/// <param name="Token">The name of the access token whose quota this row counts against; null for none.</param>
internal sealed record DeviceRecord(
    long Number,
    Hash128 Hash,
    ImmutableArray<UploadRejection> Rejected,
    string? Token = null
)
{
    /// <summary>
    /// The maximum bytes of details and column names in one upload's rejections. A rejection that does not fit is
    /// stored without them.
    /// </summary>
    private const int MaxTextBytes = 128 << 10;

    /// <summary>A rejection that names more columns than this is stored without its detail and columns too.</summary>
    private const int MaxColumns = 1000;

    public static DeviceRecord None { get; } = new(Number: 0, Hash: default, Rejected: []);

    /// <summary>Sorts rejections by write, and trims them to a size that can be stored permanently.</summary>
    public static ImmutableArray<UploadRejection> Trim(IEnumerable<UploadRejection> rejections)
    {
        var trimmed = ImmutableArray.CreateBuilder<UploadRejection>();
        var remainingBytes = MaxTextBytes;
        foreach (var rejection in rejections.OrderBy(static rejection => rejection.Write))
        {
            var length =
                Encoding.UTF8.GetByteCount(rejection.Detail)
                + rejection.Columns.Sum(static column => Encoding.UTF8.GetByteCount(column) + 1L);
            var fits = length <= remainingBytes && rejection.Columns.Length <= MaxColumns;
            remainingBytes -= fits ? (int)length : 0;
            trimmed.Add(fits ? rejection : rejection with { Detail = "", Columns = [] });
        }

        return trimmed.ToImmutable();
    }

    public static DeviceRecord Read(ReadOnlyMemory<byte> value)
    {
        using var document = JsonDocument.Parse(value);
        var json = document.RootElement;
        return new DeviceRecord(
            json.GetProperty("number").GetInt64(),
            Hash128.Read(Convert.FromHexString(json.GetProperty("hash").GetString()!)),
            [
                .. json.GetProperty("refused")
                    .EnumerateArray()
                    .Select(static one => new UploadRejection(
                        one.GetProperty("write").GetInt32(),
                        one.GetProperty("row").GetInt32(),
                        (RejectionKind)one.GetProperty("kind").GetByte(),
                        one.GetProperty("detail").GetString()!,
                        [.. one.GetProperty("columns").EnumerateArray().Select(static column => column.GetString()!)]
                    )),
            ],
            json.TryGetProperty("token", out var token) ? token.GetString() : null
        );
    }

    public byte[] ToBytes()
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes))
        {
            json.WriteStartObject();
            json.WriteNumber("number", Number);
            json.WriteString("hash", Hash.ToString());
            if (Token is not null)
            {
                json.WriteString("token", Token);
            }

            json.WriteStartArray("refused");
            foreach (var rejection in Rejected)
            {
                json.WriteStartObject();
                json.WriteNumber("write", rejection.Write);
                json.WriteNumber("row", rejection.Row);
                json.WriteNumber("kind", (int)rejection.Kind);
                json.WriteString("detail", rejection.Detail);
                json.WriteStartArray("columns");
                foreach (var column in rejection.Columns)
                {
                    json.WriteStringValue(column);
                }

                json.WriteEndArray();
                json.WriteEndObject();
            }

            json.WriteEndArray();
            json.WriteEndObject();
        }

        return bytes.WrittenSpan.ToArray();
    }
}
