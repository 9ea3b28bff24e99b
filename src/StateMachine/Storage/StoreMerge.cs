using System.Buffers.Binary;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Makes one sound store of damaged replicas that stand at the same entry. It copies each family from one replica up to
/// a damaged block, and goes on after the last copied key in the next replica.
/// </summary>
/// <remarks>
/// Replicas differ in the work that each node does for itself. The count index is in <see cref="Family.Meta"/>, so that
/// family comes from one replica alone. Only replicas that have moved the same rows of range deletes are mixed. And the
/// change log comes from the replica that has swept least, so that the next sweep removes the old versions of all.
/// </remarks>
public static class StoreMerge
{
    private const int BatchBytes = 4 << 20;

    /// <summary>Writes the new store, and only reads the replicas.</summary>
    /// <param name="folders">The replicas' full paths.</param>
    /// <param name="target">A folder that does not exist yet.</param>
    /// <exception cref="StorageException">No replica has a sound copy of some block, or the disk failed.</exception>
    public static void Run(IEnumerable<string> folders, string target)
    {
        List<Database> opened = [Database.Open(target, new RowStoreOptions())];
        try
        {
            foreach (var folder in folders)
            {
                opened.Add(StoreCheckpoint.OpenReadOnly(folder));
            }

            Merge(opened[1..], opened[0]);
        }
        finally
        {
            opened.ForEach(database => database.Leave());
        }
    }

    private static void Merge(List<Database> replicas, Database target)
    {
        var first = replicas.Find(HasSoundMeta) ?? throw NoSoundCopy(target, Family.Meta);
        var state = StateOf(first);
        List<Database> alike =
        [
            .. replicas.Where(one => StateOf(one) == state && FirstChangeOf(one) is not null).OrderBy(FirstChangeOf),
        ];
        foreach (var family in Enum.GetValues<Family>())
        {
            CopyFamily(family == Family.Meta ? [first] : alike, family, target);
        }

        target.Flush();
    }

    private static void CopyFamily(List<Database> sources, Family family, Database target)
    {
        byte[] last = [];
        byte[] before;
        do
        {
            before = last;
            foreach (var source in sources)
            {
                if (TryCopyRest(source, family, target, ref last))
                {
                    return;
                }
            }
        } while (!last.AsSpan().SequenceEqual(before));

        throw NoSoundCopy(target, family);
    }

    /// <summary>Copies from the key <paramref name="last"/> on, and advances it. False if damage ended that.</summary>
    private static bool TryCopyRest(Database source, Family family, Database target, ref byte[] last)
    {
        using var batch = new WriteBatch();
        using var cursor = new Cursor(source, family, snapshot: 0, from: last, to: []);
        var isComplete = true;
        try
        {
            var isValid = cursor.First();
            if (family == Family.Changes && last.Length > 0 && !(isValid && cursor.Key.SequenceEqual(last)))
            {
                // This replica has swept further, and would leave a gap.
                return false;
            }

            for (; isValid; isValid = cursor.Next())
            {
                target.Put(batch, family, cursor.Key, cursor.Value);
                last = cursor.Key.ToArray();
                if (batch.Bytes.Length >= BatchBytes)
                {
                    target.Write(batch);
                    batch.Clear();
                }
            }
        }
        catch (StorageException damaged) when (damaged.Folder == source.Folder)
        {
            isComplete = false;
        }

        target.Write(batch);
        return isComplete;
    }

    private static bool HasSoundMeta(Database replica) =>
        UnlessDamaged(() =>
        {
            using var cursor = new Cursor(replica, Family.Meta, snapshot: 0, from: [], to: []);
            for (var isValid = cursor.First(); isValid; isValid = cursor.Next()) { }

            return true;
        });

    /// <summary>The position with its state hash, and the progress of range deletes.</summary>
    private static (AppliedPosition, string)? StateOf(Database replica) =>
        UnlessDamaged<(AppliedPosition, string)?>(() =>
        {
            var prefix = MetaRecords.ClearedPrefix;
            using var cursor = new Cursor(replica, Family.Meta, snapshot: 0, prefix, to: [.. prefix, byte.MaxValue]);
            var ranges = new List<string>();
            for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
            {
                ranges.Add(Convert.ToHexString([.. cursor.Key, .. cursor.Value]));
            }

            return (StoreFormat.ReadPosition(replica), string.Join(' ', ranges));
        });

    /// <summary>The first revision that is not swept; 0 if no history was ever dropped.</summary>
    private static long? FirstChangeOf(Database replica) =>
        UnlessDamaged<long?>(() =>
        {
            using var cursor = new Cursor(replica, Family.Changes, snapshot: 0, from: [], to: []);
            return StoreFormat.ReadFloor(replica) > 1 && cursor.First()
                ? BinaryPrimitives.ReadInt64BigEndian(cursor.Key)
                : 0;
        });

    private static T? UnlessDamaged<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (StorageException)
        {
            return default;
        }
    }

    private static StorageException NoSoundCopy(Database target, Family family) =>
        new(
            target.Folder,
            StorageFault.Corrupt,
            $"a part of the column family {family} is corrupt in every data directory"
        );
}
