using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.Tests.StateMachine;

/// <summary>Reaches under a closed store.</summary>
internal static unsafe class StoreFiles
{
    /// <summary>
    /// Makes a folder with families of these names, or those that it lacks, and writes something into them.
    /// </summary>
    /// <param name="folder">The folder.</param>
    /// <param name="names">All families that it is to have.</param>
    /// <param name="write">
    /// Gives a batch what is to be written; the families' handles are in the order of their names.
    /// </param>
    public static void Make(string folder, IReadOnlyList<string> names, Action<WriteBatch, nint[]> write)
    {
        RocksLibrary.Initialize();
        Directory.CreateDirectory(folder);
        var options = RocksApi.rocksdb_options_create();
        RocksApi.rocksdb_options_set_create_if_missing(options, 1);
        RocksApi.rocksdb_options_set_create_missing_column_families(options, 1);
        var logged = RocksApi.rocksdb_writeoptions_create();
        using (var rocks = RocksFolder.Open(folder, options, names, [.. names.Select(_ => options)], readOnly: false))
        using (var batch = new WriteBatch())
        {
            write(batch, rocks.Families.ToArray());
            nint error = 0;
            RocksApi.rocksdb_write(rocks.Handle, logged, batch.Handle, &error);
            RocksException.ThrowOn(error);
        }

        RocksApi.rocksdb_writeoptions_destroy(logged);
        RocksApi.rocksdb_options_destroy(options);
    }

    /// <summary>The families of a folder.</summary>
    public static IReadOnlyList<string> FamiliesOf(string folder)
    {
        RocksLibrary.Initialize();
        var options = RocksApi.rocksdb_options_create();
        try
        {
            return RocksFolder.FamiliesOf(folder, options);
        }
        finally
        {
            RocksApi.rocksdb_options_destroy(options);
        }
    }

    /// <summary>Puts another record in a store's meta family.</summary>
    public static void Rewrite(string folder, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var database = Database.Open(folder, new RowStoreOptions());
        using var batch = new WriteBatch();
        database.Put(batch, Family.Meta, key, value);
        database.Write(batch);
        database.Flush();
        database.Leave();
    }
}
