using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>One pass over the checksums of a RocksDB folder that is in use, in steps.</summary>
/// <remarks>
/// Each step opens the folder again, read-only. So it reads the manifest and the indexes too, no cache hides a damaged
/// block, and a long pass keeps no deleted file alive. The owner may delete a file under a step, which then fails: only
/// a failure that repeats is damage.
/// </remarks>
/// <param name="stepBytes">About how much a step reads.</param>
public sealed unsafe class StoreScrub(long stepBytes)
{
    private int _family;
    private byte[] _next = [];
    private bool _bypassesPageCache = true;

    /// <summary>Reads the next part. After a failure, the next call reads the same part again.</summary>
    /// <returns>Whether the pass is complete.</returns>
    /// <exception cref="StorageException">A file is damaged, unreadable or gone.</exception>
    public bool Step(string folder)
    {
        RocksLibrary.Initialize();
        try
        {
            using var rocks = Open(folder);
            return TryVerifyAtOnce(rocks) || ReadOn(rocks);
        }
        catch (RocksException failure) when (_bypassesPageCache && StorageFailure.IsUnsupported(folder, failure))
        {
            // Some file systems have no direct reads.
            _bypassesPageCache = false;
            return Step(folder);
        }
        catch (RocksException failure)
        {
            throw StorageFailure.FromOpening(folder, failure);
        }
    }

    private RocksFolder Open(string folder)
    {
        using var tuning = new DatabaseTuning(StoreProbe.Options, OpenMode.ReadOnly);
        RocksApi.rocksdb_options_set_use_direct_reads(tuning.Store, _bypassesPageCache ? (byte)1 : (byte)0);
        string[] names = [.. RocksFolder.FamiliesOf(folder, tuning.Store).Order(StringComparer.Ordinal)];
        nint[] families = [.. names.Select(_ => tuning.For(Family.Meta))];
        return RocksFolder.Open(folder, tuning.Store, names, families, readOnly: true);
    }

    // RocksDB's own check also covers the Bloom filters, but it can't pause.
    private bool TryVerifyAtOnce(RocksFolder rocks)
    {
        if (rocks.Families.ToArray().Sum(one => (long)rocks.Number("rocksdb.live-sst-files-size", one)) > stepBytes)
        {
            return false;
        }

        nint error = 0;
        RocksApi.rocksdb_verify_checksum(rocks.Handle, &error);
        RocksException.ThrowOn(error);
        return true;
    }

    private bool ReadOn(RocksFolder rocks)
    {
        var left = stepBytes;
        while (_family < rocks.Families.Length && ReadFamily(rocks, ref left))
        {
            (_family, _next) = (_family + 1, []);
        }

        return _family >= rocks.Families.Length;
    }

    /// <returns>Whether it has reached the family's end.</returns>
    private bool ReadFamily(RocksFolder rocks, ref long left)
    {
        var options = RocksApi.rocksdb_readoptions_create();
        var iterator = RocksApi.rocksdb_create_iterator_cf(rocks.Handle, options, rocks.Families[_family]);
        try
        {
            fixed (byte* start = _next)
            {
                RocksApi.rocksdb_iter_seek(iterator, start, (nuint)_next.Length);
            }

            for (; RocksApi.rocksdb_iter_valid(iterator) != 0; RocksApi.rocksdb_iter_next(iterator))
            {
                nuint length;
                var key = RocksApi.rocksdb_iter_key(iterator, &length);
                if (left <= 0)
                {
                    _next = new ReadOnlySpan<byte>(key, (int)length).ToArray();
                    return false;
                }

                left -= (long)length;
                _ = RocksApi.rocksdb_iter_value(iterator, &length);
                left -= (long)length;
            }

            nint error = 0;
            RocksApi.rocksdb_iter_get_error(iterator, &error);
            RocksException.ThrowOn(error);
            return true;
        }
        finally
        {
            RocksApi.rocksdb_iter_destroy(iterator);
            RocksApi.rocksdb_readoptions_destroy(options);
        }
    }
}
