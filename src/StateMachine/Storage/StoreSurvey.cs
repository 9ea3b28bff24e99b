using System.Collections.Immutable;
using System.Text;

namespace RaftCluster.StateMachine.Storage;

/// <summary>A summary of a store's content, produced by reading and checking every record.</summary>
/// <param name="OldestRevision">The oldest revision that can be read.</param>
/// <param name="Tables">
/// How many rows each table has now, in the order of the tables' lengths and names; those without rows are left out.
/// </param>
/// <param name="Versions">How many superseded versions and removals its history keeps.</param>
public sealed record StoreSurvey(
    AppliedPosition Position,
    long OldestRevision,
    ImmutableArray<TableRows> Tables,
    long Versions
)
{
    /// <summary>Reads every record of a store that no process has open for use; its folder is only read.</summary>
    /// <exception cref="StorageException">
    /// Something in it is damaged (<see cref="StorageFault.Corrupt"/>), or a newer version of this code made it.
    /// </exception>
    /// <exception cref="OperationCanceledException">It was ended early.</exception>
    public static StoreSurvey Of(string folder, CancellationToken stop = default)
    {
        var database = StoreCheckpoint.OpenReadOnly(Path.GetFullPath(folder));
        try
        {
            var sizes = new List<TableRows>();
            var cleared = ClearedRanges.Read(database);
            Scan(database, Family.Rows, (key, value) => Count(sizes, cleared, key, value), stop);
            var versions = 0L;

            // Parsing a record checks it. History and Former are the two families that store superseded versions.
            Visit countVersion = (_, value) =>
            {
                RowRecord.Read(value);
                versions++;
            };
            Scan(database, Family.History, countVersion, stop);
            Scan(database, Family.Former, countVersion, stop);
            Scan(database, Family.Changes, static (_, value) => ParseChanges(value), stop);

            // The families of leases and idempotency keys are read only for their checksums.
            Scan(database, Family.LeaseRows, static (_, _) => { }, stop);
            Scan(database, Family.Keys, static (_, _) => { }, stop);

            return new StoreSurvey(
                StoreFormat.ReadPosition(database),
                StoreFormat.ReadFloor(database),
                [.. sizes],
                versions
            );
        }
        catch (ExpectationException damage)
        {
            throw new StorageException(database.Folder, StorageFault.Corrupt, damage.Message, damage);
        }
        finally
        {
            database.Leave();
        }
    }

    private delegate void Visit(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value);

    // RocksDB verifies the checksum of each block that it reads.
    private static void Scan(Database database, Family family, Visit visit, CancellationToken stop)
    {
        using var cursor = new Cursor(database, family, snapshot: 0, from: [], to: []);
        for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
        {
            stop.ThrowIfCancellationRequested();
            visit(cursor.Key, cursor.Value);
        }
    }

    private static void Count(
        List<TableRows> sizes,
        ClearedRanges cleared,
        ReadOnlySpan<byte> key,
        ReadOnlySpan<byte> value
    )
    {
        Expect.That(!RowRecord.Read(value).IsTombstone, "a tombstone must not be stored among the current rows");
        // Skip a row that a range delete has removed, but that has not been moved into history yet.
        if (cleared.RevisionOf(key, value) > 0)
        {
            return;
        }

        // The keys are sorted by table, so the row belongs to the last table of the list, or to a new one.
        var name = RowKey.TableOf(key);
        if (sizes.Count == 0 || !name.SequenceEqual(Encoding.UTF8.GetBytes(sizes[^1].Name)))
        {
            sizes.Add(new TableRows(Encoding.UTF8.GetString(name), Rows: 0));
        }

        sizes[^1] = sizes[^1] with { Rows = sizes[^1].Rows + 1 };
    }

    private static void ParseChanges(ReadOnlySpan<byte> record)
    {
        var changes = new ChangeReader(record);
        while (changes.Next()) { }
    }
}

public sealed record TableRows(string Name, long Rows);
