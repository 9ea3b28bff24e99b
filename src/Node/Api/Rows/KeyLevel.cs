using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// One level of keys below a prefix. A key that has the separator after the prefix is in a folder, which is the key up
/// to and including that first separator. A list shows each folder once, in place of its rows.
/// </summary>
/// <remarks>
/// A folder's position in a list is the key of the first row that was found in it. So slices and page tokens name real
/// keys of the authorized range, and <see cref="After"/> leaves the folder from any of them.
/// </remarks>
internal sealed record KeyLevel(int PrefixLength, ReadOnlyMemory<byte> Separator)
{
    /// <summary>Whether an item of a list is a folder, which no revision has written.</summary>
    public static bool IsFolder(Row item) => item.Revision == 0;

    /// <summary>The folder that a key is in; empty if the key is at this level.</summary>
    public ReadOnlyMemory<byte> FolderOf(ReadOnlyMemory<byte> key) =>
        key.Length > PrefixLength && key.Span[PrefixLength..].IndexOf(Separator.Span) is >= 0 and var at
            ? key[..(PrefixLength + at + Separator.Length)]
            : default;

    public bool AreInOneFolder(ReadOnlyMemory<byte> key, ReadOnlySpan<byte> other) =>
        FolderOf(key) is { IsEmpty: false } folder && other.StartsWith(folder.Span);

    /// <summary>What a list shows for a row: the row itself, or its folder.</summary>
    public Row ItemOf(Row row) =>
        FolderOf(row.Key) is { IsEmpty: false } folder
            ? new Row(folder, Value: default, ContentType: null, Revision: 0, Created: 0, Version: 0)
            : row;

    /// <summary>The part of a range that follows a key's folder in a list; null if the key is in no folder.</summary>
    public KeyRange? After(ReadOnlyMemory<byte> key, KeyRange range, bool descending)
    {
        if (FolderOf(key) is not { IsEmpty: false } folder)
        {
            return null;
        }

        if (descending)
        {
            return range with { End = range.Clamp(folder) };
        }

        // No key follows a folder whose bytes are all 0xFF.
        var end = KeyRange.Prefix(folder).End;
        return end.IsEmpty ? new KeyRange(folder, folder) : range with { Start = range.Clamp(end) };
    }

    /// <summary>Reads the rows at this level and the first row of each folder. It seeks past the others.</summary>
    public IEnumerable<Row> Read(IRowReader view, string table, KeyRange range, long revision, bool descending)
    {
        KeyRange? rest = range;
        while (rest is { } keys)
        {
            rest = null;
            foreach (var row in view.List(table, keys, revision, descending))
            {
                yield return row;
                rest = After(row.Key, keys, descending);
                if (rest is not null)
                {
                    break;
                }
            }
        }
    }
}
