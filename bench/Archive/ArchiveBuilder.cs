using System.Buffers.Binary;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;

namespace RaftCluster.Bench.Archive;

/// <summary>
/// Builds an archive in a folder. A node writes at most one segment a second, so this downloads increments and
/// relabels them (docs/internals/formats/backup.md).
/// </summary>
internal sealed class ArchiveBuilder(IPEndPoint node, string folder) : IDisposable
{
    private const int FixedBytes = 16;
    private const int SegmentFormat = 4;

    private readonly HttpClient _http = new() { BaseAddress = new Uri($"http://{node}") };

    /// <summary>The revision that the archive reaches; null while it is empty.</summary>
    public long? Revision { get; private set; }

    /// <summary>The length of all files.</summary>
    public long Bytes { get; private set; }

    /// <summary>Adds a full backup at the first call, and a segment at each later one.</summary>
    public async Task AddAsync(CancellationToken stop)
    {
        var target = Revision is null ? "/v1/snapshot" : $"/v1/snapshot?since={Revision}";
        using var response = await _http.GetAsync(new Uri(target, UriKind.Relative), stop);
        var file = await response.Content.ReadAsByteArrayAsync(stop);
        if (!response.IsSuccessStatusCode)
        {
            throw new IOException($"GET {target} fails: {Encoding.UTF8.GetString(file)}");
        }

        var name = response.Content.Headers.ContentDisposition!.FileName!.Trim('"');
        var json = Encoding.UTF8.GetString(file, FixedBytes, BinaryPrimitives.ReadInt32LittleEndian(file.AsSpan(12)));
        if (Revision is not null)
        {
            name = Path.ChangeExtension(name, ".raftsegment");
            file = ToSegment(file, json);
        }

        var header = JsonElement.Parse(json);
        var history =
            $"{header.GetProperty("cluster")}-{header.GetProperty("clusterId")}-e{header.GetProperty("epoch")}";
        var historyFolder = Directory.CreateDirectory(Path.Combine(folder, history));
        await File.WriteAllBytesAsync(Path.Combine(historyFolder.FullName, name), file, stop);
        Revision = header.GetProperty("revision").GetInt64();
        Bytes += file.Length;
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    /// <summary>Changes the format and the header's kind, and computes the two checksums that cover them.</summary>
    private static byte[] ToSegment(byte[] increment, string json)
    {
        var header = Encoding.UTF8.GetBytes(json.Replace("\"increment\"", "\"segment\"", StringComparison.Ordinal));
        byte[] start = [.. increment[..FixedBytes], .. header];
        BinaryPrimitives.WriteInt32LittleEndian(start.AsSpan(8), SegmentFormat);
        BinaryPrimitives.WriteInt32LittleEndian(start.AsSpan(12), header.Length);
        var partsStart = FixedBytes + Encoding.UTF8.GetByteCount(json) + SHA256.HashSizeInBytes;
        byte[] content = [.. start, .. SHA256.HashData(start), .. increment[partsStart..^SHA256.HashSizeInBytes]];
        return [.. content, .. SHA256.HashData(content)];
    }
}
