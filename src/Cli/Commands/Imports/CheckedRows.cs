using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;

namespace RaftCluster.Cli;

/// <summary>
/// Holds a file's rows between its check and its writes. So each row is converted once, and exactly the checked rows
/// are written. It also notices repeated keys.
/// </summary>
internal sealed class CheckedRows : IDisposable
{
    private readonly Spool _spool = new();

    // The first line of each key, by its hash. It is null while the keys ascend, as those of an export do.
    private Dictionary<UInt128, long>? _lines;
    private string _lastKey = "";

    internal long Count { get; private set; }

    /// <summary>Remembers the key of a row that is about to be added. Returns the line of an earlier row with it.</summary>
    internal long? FindEarlier(ImportedRow row)
    {
        if (_lines is null)
        {
            if (string.CompareOrdinal(_lastKey, row.Key) < 0)
            {
                _lastKey = row.Key;
                return null;
            }

            _lines = [];
            foreach (var earlier in Read().Where(static each => each.Error is null))
            {
                _lines[HashOf(earlier.Key)] = earlier.Line;
            }
        }

        var hash = HashOf(row.Key);
        return _lines.TryAdd(hash, row.Line) ? null : _lines[hash];
    }

    internal void Add(ImportedRow row)
    {
        // A key may have unpaired surrogates, which stand for bytes that are not UTF-8.
        var writer = new BinaryWriter(_spool.ForWriting(), Encoding.UTF8, leaveOpen: true);
        writer.Write(row.Line);
        WriteBytes(MemoryMarshal.AsBytes(row.Key.AsSpan()));
        WriteBytes(row.Value.Span);
        writer.Write7BitEncodedInt64(row.Element ?? 0);
        writer.Write7BitEncodedInt64(row.TimeLeft?.Ticks + 1 ?? 0);
        WriteText(row.ContentType);
        WriteText(row.Error);
        writer.Write(row.IsLeased);
        writer.Write(row.IsListed);
        writer.Write(row.HasExportedKey);
        writer.Write(row.RepeatsKey);
        Count++;

        void WriteBytes(ReadOnlySpan<byte> bytes)
        {
            writer.Write(bytes.Length);
            writer.Write(bytes);
        }

        void WriteText(string? text)
        {
            writer.Write(text is not null);
            if (text is not null)
            {
                writer.Write(text);
            }
        }
    }

    /// <summary>Reads the rows in order, with what their writes need. More can be added after the last is read.</summary>
    internal IEnumerable<ImportedRow> Read()
    {
        _spool.Stream.Position = 0;
        using var reader = new BinaryReader(_spool.Stream, Encoding.UTF8, leaveOpen: true);
        for (var at = 0L; at < Count; at++)
        {
            yield return ReadRow(reader);
        }
    }

    public void Dispose() => _spool.Dispose();

    private static ImportedRow ReadRow(BinaryReader reader) =>
        new(
            reader.ReadInt64(),
            new string(MemoryMarshal.Cast<byte, char>(reader.ReadBytes(reader.ReadInt32()).AsSpan())),
            reader.ReadBytes(reader.ReadInt32())
        )
        {
            Element = reader.Read7BitEncodedInt64() is > 0 and var element ? element : null,
            TimeLeft = reader.Read7BitEncodedInt64() is > 0 and var ticks ? new TimeSpan(ticks - 1) : null,
            ContentType = reader.ReadBoolean() ? reader.ReadString() : null,
            Error = reader.ReadBoolean() ? reader.ReadString() : null,
            IsLeased = reader.ReadBoolean(),
            IsListed = reader.ReadBoolean(),
            HasExportedKey = reader.ReadBoolean(),
            RepeatsKey = reader.ReadBoolean(),
        };

    private static UInt128 HashOf(string key) =>
        BitConverter.ToUInt128(SHA256.HashData(MemoryMarshal.AsBytes(key.AsSpan())));
}
