using System.Buffers;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// <c>raftcluster-node backup rows</c>: streams a backup's rows of tables without a leader, without storing them. A
/// restore uses it too, to extract only some of those tables. A table is identified by its id, the revision that
/// created it.
/// </summary>
internal static class BackupRows
{
    /// <summary>
    /// Writes the rows in the form that <c>raftctl backup load</c> sends. Two kinds of rows are only markers. The first
    /// row is of table 0, which does not exist, and has the time of the backup. After the whole backup has been
    /// verified, a row without a key marks the end of each table.
    /// </summary>
    /// <exception cref="BackupException">The backup is damaged.</exception>
    public static void Print(BackupInput file, Stream output, TextWriter error)
    {
        using (var reader = file.Open())
        {
            var timeRow = new ArrayBufferWriter<byte>();
            ReplicaDump.Write(
                timeRow,
                new StoredReplicaRow(
                    StorageKeys.Of(partition: 0, key: []),
                    BitConverter.GetBytes(reader.Header.CreatedAt.UtcTicks)
                )
            );
            output.Write(timeRow.WrittenSpan);
        }

        // Copy the rows of all tables, and collect the ids of those that have any.
        var tables = new HashSet<long>();
        var header = WriteRows(
            file,
            output,
            isSelected: table =>
            {
                tables.Add(table);
                return true;
            }
        );
        var ends = new ArrayBufferWriter<byte>();
        // An older backup does not list its tables, so those that had rows are used.
        var saved = header.Leaderless.IsDefault ? tables.AsEnumerable() : header.Leaderless;

        // The tables that a partial backup lacks must stop waiting too.
        foreach (var table in header.Missing.IsDefault ? saved : saved.Concat(header.Missing.Select(one => one.Id)))
        {
            ReplicaDump.Write(ends, new StoredReplicaRow(StorageKeys.Of(table, []), []));
        }

        output.Write(ends.WrittenSpan);
        output.Flush();
        WarnIfLocal(file, header, error);
    }

    public static void WarnIfLocal(BackupInput file, BackupHeader header, TextWriter error)
    {
        if (header.IncompleteTables is { IsDefault: false } incomplete)
        {
            error.WriteLine(
                $"raftcluster-node: {file.Name} is a local backup, so rows may be missing"
                    + (incomplete.IsEmpty ? "" : $": it reached too few replicas of {string.Join(", ", incomplete)}")
            );
        }
    }

    /// <summary>Copies the rows of the tables whose ids are selected, and verifies the whole backup.</summary>
    /// <exception cref="BackupException">The backup is damaged.</exception>
    public static BackupHeader WriteRows(BackupInput file, Stream output, Func<long, bool> isSelected)
    {
        using var reader = file.Open();
        if (reader.Header.IsIncrement)
        {
            // An increment has these rows among its other changes. A replay without a target only checks the rest.
            reader.OpenLeaderlessTarget = _ => new Filter(output, isSelected);
            new IncrementReplay(reader, target: null).Run();
        }
        else
        {
            reader.ReadFiles(part => part.Name == ReplicasFile.Name ? new Filter(output, isSelected) : Stream.Null);
        }

        return reader.Header;
    }

    /// <summary>
    /// A stream that writes the rows of the selected tables to the output. It buffers an incomplete row until the rest
    /// arrives.
    /// </summary>
    private sealed class Filter(Stream output, Func<long, bool> isSelected) : MemoryStream
    {
        private readonly ArrayBufferWriter<byte> _rows = new();

        public override void Write(byte[] buffer, int offset, int count)
        {
            base.Write(buffer, offset, count);
            ReadOnlySpan<byte> rest = GetBuffer().AsSpan(0, (int)Length);
            while (ReplicaDump.ReadNext(ref rest) is { } row)
            {
                if (isSelected(StorageKeys.TableOf(row.StorageKey)))
                {
                    ReplicaDump.Write(_rows, row);
                }
            }

            // Keep only the incomplete last row, at the start of the buffer.
            rest.CopyTo(GetBuffer());
            SetLength(rest.Length);
            output.Write(_rows.WrittenSpan);
            _rows.ResetWrittenCount();
        }
    }
}
