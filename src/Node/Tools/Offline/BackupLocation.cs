using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Features.Backups.S3;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// The backups that an offline command was given: files in their order, or an archive in a folder or a bucket, from
/// which the command chooses the files itself.
/// </summary>
/// <remarks>
/// An archive groups its files by history: one epoch of one cluster. A restore reads only one, so <c>--history</c> must
/// choose if there are several.
/// </remarks>
internal sealed partial class BackupLocation : IDisposable
{
    private const int FilesPerProgressLine = 50_000;

    /// <summary>How far before its target a restore lists at first: enough to include a daily full backup.</summary>
    private static readonly TimeSpan _firstLookBack = TimeSpan.FromHours(26);

    private readonly OfflineArguments _arguments;
    private readonly TextWriter _error;
    private readonly AgeIdentities _identities;

    /// <summary>The folder or the bucket; null if the arguments name local files.</summary>
    private readonly IBackupStore? _store;

    /// <summary>The URL, if it names one backup in a bucket and not the whole archive.</summary>
    private readonly string? _singleFileUrl;

    /// <summary>The history that <c>--history</c> or the URL names.</summary>
    private readonly string? _history;

    /// <summary>Reads the keys and the credentials that the arguments name.</summary>
    /// <param name="error">Gets the progress of a long listing, and failures that the command outlasts.</param>
    /// <param name="waitsOutOutages">Whether a failed request to a bucket is repeated for minutes.</param>
    /// <exception cref="BackupException">An argument, or a file that it names, is invalid.</exception>
    public BackupLocation(OfflineArguments arguments, TextWriter error, bool waitsOutOutages = true)
    {
        _error = error;
        _arguments = arguments;
        _history = arguments["--history"];
        _identities = AgeIdentities.Read(arguments.All("--identity"));
        if (arguments.Positional.Find(word => IsUrl(word) || Directory.Exists(word)) is not { } location)
        {
            return;
        }

        if (arguments.Positional.Count > 1)
        {
            throw UsageError($"{location} is an archive: name it alone, or name only files");
        }

        if (!IsUrl(location))
        {
            _store = new FolderStore(Path.GetFullPath(location), _identities);
            return;
        }

        var url = S3Url.Parse(location) ?? throw UsageError($"the URL is not {S3Url.Form}");

        // The URL names either an archive, s3://BUCKET/PREFIX, or one backup in it, s3://BUCKET/PREFIX/HISTORY/FILE. It
        // is the latter if its last part parses as a backup's name. The store is opened at the prefix in both cases.
        if (
            url.Key.Split('/') is [.. var prefix, var history, _]
            && ArchivedFile.Parse(location, history, bytes: 0) is not null
        )
        {
            _singleFileUrl = location;
            url = url with { Key = string.Join('/', prefix) };
        }
        else if (url.Key.Split('/') is [.. var parent, var last] && ArchivedFile.IsHistoryName(last))
        {
            // The URL names one history in an archive: s3://BUCKET/PREFIX/HISTORY.
            _history ??= last;
            url = url with { Key = string.Join('/', parent) };
        }

        var options = ReadS3Options(arguments, Environment.GetEnvironmentVariable);
        _store = new S3Store(
            url,
            new S3Connection(options, TimeProvider.System, NullLogger.Instance)
            {
                AlwaysWaitsOutOutages = waitsOutOutages,
                OnOutage = Warn,
            }
        );
    }

    /// <summary>The options with a value that every command for backups takes.</summary>
    public static string[] Options { get; } =
    ["--s3-endpoint", "--s3-region", "--s3-credentials", "--s3-addressing", "--history", "--identity"];

    /// <summary>Whether the command chooses the files itself.</summary>
    public bool IsArchive => _store is not null && _singleFileUrl is null;

    /// <summary>
    /// The only subfolder to list; null for all. If two clusters have had the same history name, <c>--history</c> has
    /// an id after that name. No subfolder is called that, so all are listed then.
    /// </summary>
    private string? HistoryFolder => _history is not null && ArchivedFile.IsHistoryName(_history) ? _history : null;

    /// <summary>Reads the <c>--s3-</c> options, or else the variables that a node reads for them.</summary>
    /// <exception cref="BackupException">One is invalid.</exception>
    public static S3Options ReadS3Options(OfflineArguments arguments, Func<string, string?> readVariable)
    {
        return S3Options.Read(
            name => arguments["--" + name] ?? FromVariable(name),
            arguments.Has("--insecure"),
            (name, problem) => throw UsageError($"--{name} {problem}")
        );

        string? FromVariable(string option) =>
            readVariable(OptionAttribute.VariableOf(option)) is { Length: > 0 } text ? text : null;
    }

    /// <summary>The histories in the archive, or the one that <c>--history</c> names.</summary>
    public async Task<List<ArchivedHistory>> ListAsync()
    {
        if (!IsArchive)
        {
            throw UsageError($"{_arguments.Positional[0]} is neither a directory nor the URL of an archive");
        }

        var all = await ListAsync(HistoryFolder, start: null);
        if (HistoryFolder is not null && all.Count == 0)
        {
            // That history does not exist. List the others, so that the error below can name them.
            all = await ListAsync(history: null, start: null);
        }

        if (all.Count == 0 && _store is S3Store { NearbyArchive: { } nearby })
        {
            Warn($"there are scheduled backups in {nearby}");
        }

        return _history is not { } name
            ? all
            : [all.Find(each => each.Name == name) ?? throw UsageError($"there is no history {name}; {Describe(all)}")];
    }

    /// <summary>The files that were named one by one.</summary>
    public async Task<List<BackupInput>> NamedFilesAsync()
    {
        if (_store is null)
        {
            return _arguments.Positional.ConvertAll(path => BackupInput.Of(path, _identities));
        }

        var address = _singleFileUrl ?? throw UsageError($"{_store.Location} is an archive: name one file in it");
        var found = await _store
            .ListAsync(address.Split('/')[^2], start: null, default)
            .FirstOrDefaultAsync(file => file.Address == address);
        return [InputOf(found ?? throw new FileNotFoundException(null, address))];
    }

    /// <summary>Runs a restore or a verification on the files that lead to a target.</summary>
    /// <param name="target">Where the files must lead.</param>
    /// <param name="avoidsDamage">Whether to go on without a damaged file. A verification must report it.</param>
    /// <param name="run">Reads the files. It is called again with other ones if one of an archive is unusable.</param>
    /// <exception cref="BackupException">The files don't reach the target, or the history is ambiguous.</exception>
    public async Task<int> ReadChainAsync(RestoreTarget target, bool avoidsDamage, Func<BackupChain, Task<int>> run)
    {
        if (!IsArchive)
        {
            var files = await NamedFilesAsync();
            return await run(BackupChain.OfFiles(files, target));
        }

        var (history, isWhole) = await ListRecentAsync(target);
        history ??= await ListOneAsync();
        if (target.Time is not null && history.RangeOf(target) is null)
        {
            // A range ends after the time in its last name, if its first backup took longer than that.
            history = WithExactTimes(history);
        }

        _listed = history.Files;
        return await new ArchiveReading(history, target, avoidsDamage, InputOf, Warn).RunAsync(
            run,
            listAll: isWhole ? null : ListAllAsync
        );

        async Task<ArchivedHistory> ListAllAsync()
        {
            var all = await ListOneAsync();
            _listed = all.Files;
            return all;
        }
    }

    /// <summary>Reads the first backup of each range, to learn the time at which that range really begins.</summary>
    public ArchivedHistory WithExactTimes(ArchivedHistory history) => new(history.Name, history.Files, EarliestTimeOf);

    public BackupInput InputOf(ArchivedFile file) => BackupInput.Of(_store!, file, _identities);

    public void Warn(string message) => _error.WriteLine($"raftcluster-node: {OneLine.Of(message)}");

    public void Dispose() => _store?.Dispose();

    public static bool IsUrl(string word) => word.Contains("://", StringComparison.Ordinal);

    private static BackupException UsageError(string message) => new(message, ExitCode.Usage);

    private DateTimeOffset EarliestTimeOf(ArchivedFile full)
    {
        try
        {
            return InputOf(full).ReadEarliestTime();
        }
        catch (Exception unread) when (unread is BackupException or IOException or UnauthorizedAccessException)
        {
            Warn(
                "could not read a full backup, so if it has leaderless tables, its restorable range begins later "
                    + $"than listed: {unread.Message}"
            );
            return full.CreatedAt;
        }
    }

    /// <summary>Lists all files of the only or the chosen history. Anything else is a usage error.</summary>
    private async Task<ArchivedHistory> ListOneAsync()
    {
        var histories = await ListAsync();
        return histories is [var history]
            ? history
            : throw UsageError(Describe(histories) + (histories.Count > 1 ? "; choose one with --history NAME" : ""));
    }

    /// <summary>
    /// Lists only the recent files of a bucket, because listing all may take minutes. It goes back ever further until
    /// the files include a full backup that leads to the target.
    /// </summary>
    /// <returns>
    /// The files, and whether they are all that the history has. <c>History</c> is null if the caller must list
    /// everything: the store is a folder, it does not have exactly one history, or the target was not found.
    /// </returns>
    private async Task<(ArchivedHistory? History, bool IsWhole)> ListRecentAsync(RestoreTarget target)
    {
        // A --history with an id after its name is no subfolder, and needs the listing of all files.
        var canSkip = _store is S3Store && _history == HistoryFolder;
        var starts = ListingStart.Widening(
            target.Time ?? TimeProvider.System.GetUtcNow(),
            _firstLookBack,
            keepsFetched: true
        );
        foreach (var start in canSkip ? starts : [])
        {
            // The first page of each node is always fetched, so even a history without recent files shows.
            if (await ListAsync(HistoryFolder, start) is not [var seen])
            {
                break;
            }

            // No old file was left out, so this is the whole history.
            if (!start.HasSkipped)
            {
                return (seen, IsWhole: true);
            }

            // The old files that were fetched anyway have gaps between them, so plan only with those since the start.
            var recent = seen.Without(file => file.CreatedAt < start.Time);

            // Require a file well after the start, because a slow clock may have dated the newest ones before it.
            var hasMargin = recent.Files.Any(file => file.CreatedAt >= start.Time + MisdatedFiles.Tolerance);
            if (
                hasMargin
                && recent.RangeOf(target with { Revision = target.Revision ?? seen.Files[^1].Revision }) is not null
            )
            {
                var wantsNewest = target == default;
                if (wantsNewest)
                {
                    Warn(
                        $"only files dated after {start.Time:u} were considered. If the nodes' clocks were set back "
                            + "further, find the newest revision with 'backup list', and "
                            + "specify --to-revision"
                    );
                }

                return (recent, IsWhole: false);
            }
        }

        return (null, IsWhole: true);
    }

    private async Task<List<ArchivedHistory>> ListAsync(string? history, ListingStart? start)
    {
        var files = new List<ArchivedFile>();
        var texts = new HashSet<string>();
        await foreach (var file in _store!.ListAsync(history, start, default))
        {
            files.Add(
                file with
                {
                    Folder = Intern(file.Folder),
                    History = Intern(file.History),
                    Prefix = Intern(file.Prefix),
                }
            );
            if (files.Count % FilesPerProgressLine == 0)
            {
                _error.WriteLine($"listed {files.Count} files");
            }
        }

        return ArchivedHistory.Of(files);

        // Interns a string. The files repeat a few values, and a copy for each would triple the memory.
        string Intern(string text) => !texts.Add(text) && texts.TryGetValue(text, out var known) ? known : text;
    }

    private string Describe(List<ArchivedHistory> histories) =>
        histories.Count == 0 ? $"{_store!.Location} has no scheduled backups" : string.Join("; ", histories);
}
