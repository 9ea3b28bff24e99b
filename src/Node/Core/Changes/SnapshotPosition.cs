namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// Where an interrupted change feed resumes, if it was still sending the existing rows that precede its changes: the
/// last row that its reader has received.
/// </summary>
/// <param name="Revision">The revision of all those rows.</param>
internal sealed record SnapshotPosition(long Revision, string Table, ReadOnlyMemory<byte> Key)
{
    /// <summary>Whether all rows of a table come earlier. Tables are ordered by length, and then by name.</summary>
    public bool HasPassed(string table) =>
        table.Length == Table.Length ? string.CompareOrdinal(table, Table) < 0 : table.Length < Table.Length;
}
