using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Core.Backups;
using RaftCluster.Node.Core.Backups.Age;
using RaftCluster.Node.Core.Backups.Archive;
using RaftCluster.Node.Core.Backups.S3;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// The backups that an offline command was given: files in their order, or an archive in a folder or a bucket, from
/// which the command chooses the files itself.
/// </summary>
internal sealed class BackupLocation : IDisposable
{
    private readonly OfflineArguments _arguments;
    private readonly AgeIdentities _identities;

    /// <summary>The folder or the bucket; null if the arguments name local files.</summary>
    private readonly IBackupStore? _store;

    /// <summary>The URL, if it names one backup in a bucket and not the whole archive.</summary>
    private readonly string? _singleFileUrl;

    /// <summary>Reads the keys and the credentials that the arguments name.</summary>
    /// <exception cref="BackupException">An argument, or a file that it names, is invalid.</exception>
    public BackupLocation(OfflineArguments arguments)
    {
        _arguments = arguments;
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
            && ArchivedFile.Parse(location, history, 0) is not null
        )
        {
            _singleFileUrl = location;
            url = url with { Key = string.Join('/', prefix) };
        }

        var options = ReadS3Options(arguments, Environment.GetEnvironmentVariable);
        _store = new S3Store(url, new S3Connection(options, TimeProvider.System, NullLogger.Instance));
    }

    /// <summary>The options with a value that every command for backups takes.</summary>
    public static string[] Options { get; } =
    ["--s3-endpoint", "--s3-region", "--s3-credentials", "--history", "--identity"];

    /// <summary>Whether the command chooses the files itself.</summary>
    public bool IsArchive => _store is not null && _singleFileUrl is null;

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
            throw UsageError($"{_arguments.Positional[0]} is neither a folder nor the URL of an archive");
        }

        var all = ArchivedHistory.Of(await _store!.ListAsync(history: null, default).ConfigureAwait(false));
        return _arguments["--history"] is not { } name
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
        var files = await _store.ListAsync(address.Split('/')[^2], default).ConfigureAwait(false);
        return [InputOf(files.Find(file => file.Address == address) ?? throw new FileNotFoundException(null, address))];
    }

    /// <summary>The full backup, and the files on top of it, that lead to a target.</summary>
    /// <exception cref="BackupException">The files don't reach the target, or the history is ambiguous.</exception>
    public async Task<BackupChain> ChainAsync(RestoreTarget target)
    {
        if (!IsArchive)
        {
            return BackupChain.OfFiles(await NamedFilesAsync().ConfigureAwait(false), target);
        }

        var histories = await ListAsync().ConfigureAwait(false);
        if (histories is not [var history])
        {
            throw UsageError(Describe(histories) + (histories.Count > 1 ? "; choose one with --history NAME" : ""));
        }

        var plan = Plan(history);
        if (target.Time is null)
        {
            // Several backups may end at the same revision, and a wrong clock may make an older one look newest. Order
            // them by their log indexes, and plan again if that changes anything.
            var ordered = history.OrderedByLogAt(plan.FindLast(file => !file.IsSegment)!, TryReadHeader);
            plan = ordered == history ? plan : Plan(ordered);
        }

        return new BackupChain(plan.ConvertAll(InputOf), target);

        List<ArchivedFile> Plan(ArchivedHistory files) =>
            files.PlanForKeys(
                target,
                // A restore can start only from a full backup that has nothing after the target.
                isBase: full => target.Time is null || !target.Excludes(InputOf(full).ReadHeader()),
                hasKey: HasKeyFor
            );
    }

    /// <inheritdoc/>
    public void Dispose() => _store?.Dispose();

    private static bool IsUrl(string word) => word.Contains("://", StringComparison.Ordinal);

    private static BackupException UsageError(string message) => new(message, ExitCode.Usage);

    private BackupInput InputOf(ArchivedFile file) => BackupInput.Of(_store!, file, _identities);

    private BackupHeader? TryReadHeader(ArchivedFile file)
    {
        try
        {
            return InputOf(file).ReadHeader();
        }
        catch (BackupException)
        {
            // The restore reports the damage or the missing key, if it needs this file.
            return null;
        }
    }

    private bool HasKeyFor(ArchivedFile file)
    {
        try
        {
            using var reader = file.IsEncrypted ? InputOf(file).Open() : null;
            return true;
        }
        catch (BackupException failed)
        {
            // A usage error means that no key fits. Any other is damage, which is reported only if the restore reaches
            // the file.
            return failed.ExitCode != ExitCode.Usage;
        }
    }

    private string Describe(List<ArchivedHistory> histories) =>
        histories.Count == 0 ? $"{_store!.Location} has no scheduled backups" : string.Join("; ", histories);
}
