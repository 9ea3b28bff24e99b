using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.Node.Features.Backups.Archive;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <summary>Clusters without nodes, which share a clock and an archive, and can be rolled back and restored.</summary>
internal sealed class AccessWorld : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly List<RowStore> _stores = [];
    private long _clock = 1_700_000_000_000_000;

    public static TokenRow Writer { get; } = new(Right.Write, [], [.. TokenRow.HashOf("secret")]);

    public static TokenRow Reader { get; } = Writer with { Right = Right.Read };

    public static TokenRow Rotated { get; } = Writer with { Hash = [.. TokenRow.HashOf("new")] };

    /// <summary>The headers of releases before 0.8.0 don't.</summary>
    public bool ListsTimelines { get; set; } = true;

    /// <summary>The full backups of releases before 0.9.0 don't.</summary>
    public bool ListsAccess { get; set; } = true;

    public string Archive => Directory.CreateDirectory(_folder.Sub("archive")).FullName;

    public static Operation Put(string table, string name, byte[] value) =>
        new Operation.Put(table, Encoding.UTF8.GetBytes(name), value, SystemTables.ContentType);

    public static Operation Token(string name, TokenRow? row = null) =>
        Put(SystemTables.Tokens, name, (row ?? Writer).ToJson());

    public static Operation[] Tokens(string names) => [.. names.Split(' ').Select(name => Token(name))];

    public static Operation Revoke(string name, string table = SystemTables.Tokens) =>
        new Operation.Delete(table, Encoding.UTF8.GetBytes(name));

    /// <summary>Defines an issuer by more fields of its definition and of its row, with <c>'</c> for quotes.</summary>
    public static Operation Define(string name, string definition = "", string row = "'fetched':{'keys':[]}")
    {
        var (specified, json) = (Parse(definition), Parse(row));
        specified["issuer"] = "https://id.example";
        specified["audience"] = "app";
        json["definition"] = specified;
        return Put(SystemTables.Issuers, name, Encoding.UTF8.GetBytes(json.ToJsonString()));

        static JsonObject Parse(string fields) => JsonNode.Parse($"{{{fields.Replace('\'', '"')}}}")!.AsObject();
    }

    public string NewPath() => _folder.Sub($"{Guid.NewGuid():n}");

    /// <summary>Starts an empty cluster.</summary>
    public Cluster Start(BackupHeader? header = null) => new(this, NewPath(), header ?? BackupFiles.Header);

    /// <summary>Runs <c>backup restore --json</c>, which must succeed.</summary>
    public async Task<Cluster> RestoreAsync(params string[] words)
    {
        var data = NewPath();
        return Open(
            data,
            await ArchivingNode.RunAsync(["restore", .. words, "--data", data, "--node", "n1", "--json"])
        );
    }

    /// <summary>Opens the data directory that a command has made.</summary>
    public Cluster Open(string data, CommandRun run)
    {
        Assert.True(run.Code == 0, run.Error);
        var identity = NodeIdentity.Read(File.ReadAllBytes(Path.Combine(data, DataFolder.IdentityName)))!;
        var header = BackupFiles.Header with
        {
            Cluster = identity.Cluster,
            ClusterId = identity.ClusterId,
            Epoch = identity.Epoch,
        };
        var rows = Path.Combine(data, StorePointer.Read(LocalDisk.Instance, data).Folder);
        return new(this, rows, header) { Run = run, Protection = identity.LastStart! };
    }

    public void Dispose()
    {
        _stores.ForEach(store => store.Dispose());
        _folder.Dispose();
    }

    /// <summary>The rows of a cluster under a leader of its own.</summary>
    internal sealed class Cluster
    {
        private readonly AccessWorld _world;
        private readonly long _term;

        public Cluster(AccessWorld world, string folder, BackupHeader header)
        {
            (_world, Rows, Header) = (world, RowStore.Open(folder), header);
            _term = Rows.Applied.Term + 1;
            world._stores.Add(Rows);
        }

        public RowStore Rows { get; }

        /// <summary>What its backups say of it.</summary>
        public BackupHeader Header { get; set; }

        public string History => BackupOwner.Of(Header).History;

        public long Revision => Rows.Applied.Revision;

        /// <summary>The entries that it has applied since its start.</summary>
        public List<byte[]> Log { get; } = [];

        /// <summary>The command that has restored or recovered it.</summary>
        public CommandRun Run { get; init; } = new(0, "", "");

        public LastStart Protection { get; init; } = new();

        public JsonElement Access => Run.Json.GetProperty("access");

        public bool IsIncomplete => Access.GetProperty("incomplete").GetBoolean();

        public long KnownUpTo => Access.GetProperty("knownUpTo")[0].GetProperty("revision").GetInt64();

        /// <summary>The names of the rows of a table that are not disabled, separated by spaces.</summary>
        public string Enabled(string table = SystemTables.Tokens) =>
            string.Join(
                ' ',
                Rows.Keys(KeyRange.All, table: table)
                    .Where(name => !Enabling.IsDisabled(JsonElement.Parse(Rows.Row(name, table: table)!.Value.Span)))
            );

        public TokenRow TokenOf(string name) => TokenRow.Read(Rows.Row(name, table: SystemTables.Tokens)!.Value);

        /// <summary>Applies one transaction, in an entry with a random id.</summary>
        public Cluster Write(params Operation[] changes)
        {
            ReadOnlyMemory<byte> transaction = EntryCodec.EncodeTransaction(Transaction.Of(changes));
            Log.Add(EntryCodec.ComposeEntry(RequestId.From(Guid.NewGuid()), _world._clock += 1000, transaction));
            Rows.Apply(Rows.Applied.Index + 1, _term, Log[^1]);
            return this;
        }

        public Cluster Enable(string table, string name)
        {
            var patch = "{\"disabled\":null}"u8.ToArray();
            return Write(new Operation.Patch(table, Encoding.UTF8.GetBytes(name), patch, MustExist: true));
        }

        /// <summary>Writes other rows, and may then drop the history.</summary>
        public Cluster Work(bool compacts, int writes = 3)
        {
            for (var count = 0; count < writes; count++)
            {
                Write(Put("kv", "busy", BitConverter.GetBytes(_world._clock)));
            }

            return compacts ? Write(new Operation.Compact(Revision)) : this;
        }

        /// <summary>The same cluster, as it goes on when it is started on a copy of its disks from now.</summary>
        public Cluster RolledBack()
        {
            var folder = _world.NewPath();
            Rows.Checkpoint(folder);
            return new(_world, folder, Header);
        }

        /// <summary>Saves a backup into the archive, under the name that a node would give it.</summary>
        /// <returns>Its path.</returns>
        public async Task<string> SaveAsync(long? since = null)
        {
            var file = _world.NewPath();
            using var rows = Rows.Read();
            var of = Header with
            {
                LastTimelines = _world.ListsTimelines ? BackupHeader.LastTimelinesOf(rows) : default,
                CreatedAt = UnixTime.FromMicroseconds(_world._clock += 1000),
            };
            var header = since is null
                ? await BackupFiles.FullAsync(Rows, $"{file}.copy", file, of: of, listsAccess: _world.ListsAccess)
                : await BackupFiles.IncrementAsync(Rows, since.Value, file, of: of);
            var path = Path.Combine(_world.Archive, PreparedBackup.NameOf(header));
            File.Move(file, path);
            return path;
        }

        /// <summary>Applies one transaction, and saves an incremental backup with only that.</summary>
        public Task<string> SaveChangeAsync(params Operation[] changes) => Write(changes).SaveAsync(Revision - 1);
    }
}
