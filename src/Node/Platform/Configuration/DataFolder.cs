using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>
/// A node's data folder, locked so that only this process uses it. <see cref="Open"/> takes the lock and reads the
/// identity file, and <see cref="Claim"/> checks that the folder belongs to this node.
/// </summary>
public sealed class DataFolder : IDisposable
{
    private const string LockName = "lock";
    private const string PidFileName = "pid";
    private const string LogName = "log";
    private const string Remedy = "Put the file back, or see docs/operate/damage.md";

    internal const string IdentityName = "identity.json";

    /// <summary>The file that exists while a restore fills the directory.</summary>
    internal const string UnfinishedRestoreName = "restore.unfinished";

    // Both are null in a folder that is only inspected.
    private readonly FileStream? _lock;
    private readonly PinnedDirectory? _pinned;
    private readonly bool _watchesLock;

    private NodeIdentity? _identity;

    // The content of the identity file, once the directory is claimed.
    private byte[] _identityFile = [];

    private DataFolder(PinnedDirectory pinned, FileStream lockFile, NodeIdentity? identity)
    {
        _pinned = pinned;
        Path = pinned.Name;
        _lock = lockFile;
        _watchesLock = !OperatingSystem.IsLinux() && !HasLostLock();
        _identity = identity;
        WasLeftOpen = File.Exists(PathOf(PidFileName));
    }

    private DataFolder(string path, NodeIdentity? identity) => (Path, _identity) = (path, identity);

    /// <summary>The folder, as a full path.</summary>
    public string Path { get; }

    /// <summary>The directory that was locked. A running node reaches its files only through this.</summary>
    public PinnedDirectory Pinned => _pinned ?? throw new InvalidOperationException("the data directory is not locked");

    private bool IsInspected => _lock is null;

    private string Location => _pinned?.Path ?? Path;

    /// <summary>
    /// Whether a node has crashed in it, and its log may not have been applied since. Until this is cleared, the pid
    /// file stays as the mark of that crash.
    /// </summary>
    internal bool WasLeftOpen { get; set; }

    /// <summary>
    /// Whether its path leads elsewhere now. Outside Linux, the sign is that no locked file is there any more.
    /// </summary>
    internal bool IsDisplaced => Pinned.State != PathState.Same || (_watchesLock && HasLostLock());

    /// <summary>Whether no node has claimed it yet.</summary>
    public bool IsNew => _identity is null;

    /// <summary>
    /// Whether every user of the machine can enter it. The node can't change that if another user owns the folder.
    /// </summary>
    public bool IsOpenToOthers { get; private init; }

    /// <summary>The node and cluster that it belongs to.</summary>
    public NodeIdentity Identity =>
        _identity ?? throw new InvalidOperationException("the data directory has no identity yet");

    /// <summary>Opens and locks a folder, and creates it if it does not exist.</summary>
    /// <param name="folder">The folder, locked; null when it is rejected.</param>
    /// <returns>Why it can't be used; null when it can.</returns>
    public static StartFault? Open(string path, out DataFolder? folder)
    {
        folder = null;
        FileStream? lockFile = null;
        PinnedDirectory? pinned = null;
        try
        {
            path = System.IO.Path.GetFullPath(path);
            var isOpenToOthers = CreateAndRestrict(path);
            pinned = new PinnedDirectory(path);
            lockFile = pinned.TryLock() ? Lock(pinned.Path) : null;
            if (lockFile is null)
            {
                return Fault(path, $"is in use by {DescribeLockHolder(path)}");
            }

            if (ReadIdentity(pinned.Path, out var identity) is { } fault)
            {
                return fault;
            }

            folder = new DataFolder(pinned, lockFile, identity) { IsOpenToOthers = isOpenToOthers };
            (lockFile, pinned) = (null, null); // The folder owns both now, so the finally block must not release them.
            return null;
        }
        catch (Exception unusable)
            when (unusable is IOException or UnauthorizedAccessException or NotSupportedException)
        {
            return Unusable(path, unusable);
        }
        finally
        {
            lockFile?.Dispose();
            pinned?.Dispose();
        }
    }

    /// <summary>
    /// Reads a folder's identity without creating or locking the folder. <see cref="Claim"/> and <see cref="Record"/>
    /// then make their checks, and write nothing.
    /// </summary>
    /// <param name="folder">The folder; null when it is rejected, or when this user may not read it.</param>
    /// <returns>Why it can't be used; null if no reason is known.</returns>
    internal static StartFault? Inspect(string path, out DataFolder? folder)
    {
        folder = null;
        try
        {
            path = System.IO.Path.GetFullPath(path);
            if (File.Exists(path))
            {
                return Fault(path, "is a file");
            }

            // This throws without the permission to read, whereas File.Exists would report an empty folder.
            _ = ContentOf(path);
            var fault = ReadIdentity(path, out var identity);
            folder = fault is null ? new DataFolder(path, identity) : null;
            return fault;
        }
        catch (DirectoryNotFoundException)
        {
            folder = new DataFolder(path, identity: null);
            return null;
        }
        catch (UnauthorizedAccessException)
        {
            return null;
        }
        catch (Exception unusable) when (unusable is IOException or NotSupportedException)
        {
            return Unusable(path, unusable);
        }
    }

    /// <summary>
    /// Claims the folder for a node: writes the identity into a new folder, or checks it against the stored one.
    /// </summary>
    /// <param name="specified">Which parts of the identity were specified as options.</param>
    /// <returns>Why the node must not use the folder; null if it may.</returns>
    public StartFault? Claim(NodeIdentity identity, SpecifiedOptions specified)
    {
        try
        {
            if (_identity is not null && identity.ConflictWith(_identity, specified) is { } conflict)
            {
                return Fault(Path, conflict);
            }

            if (_identity is not null && File.Exists(UnfinishedRecoveryOf(Path, _identity.Epoch)))
            {
                return Fault(Path, "is half recovered, because 'raftctl recover' was interrupted: run it again");
            }

            if (IsInspected)
            {
                _identity ??= identity;
                return null;
            }

            if (_identity is null)
            {
                SmallFile.Replace(LocalDisk.Instance, PathOf(IdentityName), identity.ToJson());
                _identity = identity;
            }

            _identityFile = File.ReadAllBytes(PathOf(IdentityName));

            // Write the pid last, so that a rejected folder stays unchanged.
            File.WriteAllText(PathOf(PidFileName), Environment.ProcessId.ToString(CultureInfo.InvariantCulture));
            return null;
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException)
        {
            return Unusable(Path, unusable);
        }
    }

    /// <summary>Stores how the claimed folder is protected, if that has changed.</summary>
    /// <returns>Why it can't be stored; null on success.</returns>
    internal StartFault? Record(LastStart start)
    {
        try
        {
            if (Identity.LastStart != start)
            {
                _identity = Identity with { LastStart = start };
                _identityFile = _identity.ToJson();
                if (!IsInspected)
                {
                    SmallFile.Replace(LocalDisk.Instance, PathOf(IdentityName), _identityFile);
                }
            }

            return null;
        }
        catch (DiskException failed)
        {
            return new StartFault(LogFaults.CodeOf(failed), OneLine.Of(failed));
        }
    }

    /// <summary>The newest members that are stored, without opening the log; null if none can be read.</summary>
    internal ClusterConfiguration? ReadMembers()
    {
        try
        {
            return ConfigurationStore.Open(LocalDisk.Instance, Location, FailStop.Now).Last?.Configuration;
        }
        catch (Exception unread) when (unread is DiskException or LogDamageException)
        {
            // Opening the storage reports it.
            return null;
        }
    }

    /// <summary>Lets the next claim replace the identity of a folder that has no data.</summary>
    internal void Disclaim() => _identity = null;

    /// <summary>Writes the identity file again if it has changed since the claim, and returns whether it did.</summary>
    internal bool RestoreIdentity()
    {
        // A file without a checksum gets one here, once the node has started with it.
        var claimed = _identityFile;
        _identityFile = NodeIdentity.WithChecksum(claimed);
        return SmallFile.Restore(LocalDisk.Instance, PathOf(IdentityName), _identityFile) && claimed == _identityFile;
    }

    /// <summary>Where the recovery that began an epoch keeps the files that it has changed.</summary>
    internal static string OriginalsOf(string path, int epoch) =>
        System.IO.Path.Combine(path, string.Create(CultureInfo.InvariantCulture, $"before-epoch-{epoch}"));

    /// <summary>The file that exists until that recovery has ended.</summary>
    internal static string UnfinishedRecoveryOf(string path, int epoch) =>
        System.IO.Path.Combine(OriginalsOf(path, epoch), "unfinished");

    /// <summary>What a folder contains, except <c>lost+found</c>, which the root of a new ext4 disk has.</summary>
    internal static FileSystemInfo[] ContentOf(string path) =>
        Array.FindAll(new DirectoryInfo(path).GetFileSystemInfos(), entry => entry.Name != "lost+found");

    /// <summary>Names the process that has locked a folder, for tools that only read.</summary>
    /// <param name="path">The folder; it may be no data folder at all.</param>
    /// <returns>Text such as <c>process 123</c>; null if the folder is not in use.</returns>
    public static string? FindLockHolder(string path)
    {
        var file = System.IO.Path.Combine(path, LockName);
        if (!File.Exists(file) || !File.Exists(System.IO.Path.Combine(path, PidFileName)))
        {
            return null;
        }

        try
        {
            // Take a shared lock briefly. That fails while a node holds its exclusive lock.
            new FileStream(file, FileMode.Open, FileAccess.Read, FileShare.Read).Dispose();
            return null;
        }
        catch (IOException busy) when (IsLockedByOther(busy))
        {
            return DescribeLockHolder(path);
        }
    }

    /// <summary>Checks that the folder is writable, by writing a small file.</summary>
    /// <returns>The error; null if the write succeeded.</returns>
    public string? CheckWritable()
    {
        try
        {
            File.WriteAllBytes(PathOf("probe"), "writable\n"u8);
            return null;
        }
        catch (Exception rejected) when (rejected is IOException or UnauthorizedAccessException)
        {
            return OneLine.Of(rejected);
        }
    }

    public void Dispose()
    {
        // Release the lock last, because another process may then write its own pid.
        try
        {
            if (!WasLeftOpen && !IsInspected)
            {
                DirectoryEntries.Delete(PathOf(PidFileName));
            }
        }
        catch (Exception left) when (left is IOException or UnauthorizedAccessException)
        {
            // A stale pid is harmless: it is shown only while the lock is held, and the new holder overwrites it.
        }

        _lock?.Dispose();
        _pinned?.Dispose();
    }

    internal string PathOf(string file) => System.IO.Path.Combine(Location, file);

    private bool HasLostLock()
    {
        try
        {
            File.OpenHandle(PathOf(LockName)).Dispose();
            return true;
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            return failed is FileNotFoundException;
        }
    }

    /// <summary>Creates the folder if necessary, and restricts it to its owner.</summary>
    /// <returns>Whether restricting it has failed, so that other users can still enter it.</returns>
    private static bool CreateAndRestrict(string path)
    {
        // Create the folder durably. Otherwise a power loss could remove it, and the node's vote with it.
        var existed = Directory.Exists(path);
        Consensus.Log.Disk.LocalDisk.Instance.CreateFolder(path);
        if (!existed)
        {
            PrivateFolder.TryRestrictToOwner(path);
        }

        // A folder with other content may be shared with other programs, so its permissions stay.
        var isOursOrEmpty = File.Exists(System.IO.Path.Combine(path, IdentityName)) || ContentOf(path).Length == 0;
        return isOursOrEmpty && PrivateFolder.RemainsOpenAfterRestricting(path);
    }

    /// <summary>Reads the identity file. The identity is null in a new folder.</summary>
    /// <returns>Why the folder can't be used; null when it can.</returns>
    private static StartFault? ReadIdentity(string path, out NodeIdentity? identity)
    {
        identity = null;
        var file = System.IO.Path.Combine(path, IdentityName);
        if (!File.Exists(file))
        {
            if (File.Exists(System.IO.Path.Combine(path, UnfinishedRestoreName)))
            {
                return Fault(path, "is from a restore that was interrupted: empty it, and restore again");
            }

            return Directory.Exists(System.IO.Path.Combine(path, LogName))
                ? Fault(path, $"holds a log but no {IdentityName}: its owner is unknown. {Remedy}")
                : null;
        }

        identity = NodeIdentity.Read(File.ReadAllBytes(file));
        return identity?.IsMalformed() != false ? Fault(path, $"has a corrupt {IdentityName}. {Remedy}") : null;
    }

    /// <returns>Null when another process holds it.</returns>
    private static FileStream? Lock(string path)
    {
        var file = System.IO.Path.Combine(path, LockName);
        try
        {
            // FileShare.None takes an operating system lock, which is released however the process ends.
            return new FileStream(file, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException busy) when (IsLockedByOther(busy))
        {
            return null;
        }
    }

    /// <summary>
    /// Whether an exception means that another process holds the lock. Other errors, such as a read-only file system,
    /// are reported as they are.
    /// </summary>
    private static bool IsLockedByOther(IOException failed)
    {
        if (OperatingSystem.IsWindows())
        {
            // ERROR_SHARING_VIOLATION
            return failed.HResult == unchecked((int)0x80070020);
        }

        // EWOULDBLOCK, on Linux and on macOS.
        return failed.HResult == (OperatingSystem.IsLinux() ? 11 : 35);
    }

    private static string DescribeLockHolder(string path)
    {
        try
        {
            var holder = File.ReadAllText(System.IO.Path.Combine(path, PidFileName)).Trim();
            return holder.Length > 0 ? $"process {holder}" : "another process";
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException)
        {
            return "another process";
        }
    }

    private static StartFault Unusable(string path, Exception cause) =>
        Fault(path, $"can't be used: {OneLine.Of(cause).TrimEnd('.')}. Fix that, and start the node again");

    private static StartFault Fault(string path, string what) =>
        new(ExitCode.DataFolder, $"data directory {PinnedDirectory.Describe(path)} {what}");
}
