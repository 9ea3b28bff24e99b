namespace RaftCluster.Shared;

/// <summary>
/// Sets the permissions of directories and files with rows or keys, so that other users can't read them. This source is
/// compiled into the node, raftctl and the configuration provider.
/// </summary>
internal static class PrivateFolder
{
    private const UnixFileMode Owner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private const UnixFileMode Others = UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute;

    /// <summary>Creates a folder that only its owner may enter. An existing folder is left unchanged.</summary>
    /// <exception cref="IOException">The folder can't be created.</exception>
    /// <exception cref="UnauthorizedAccessException">The user may not create the folder.</exception>
    public static void Create(string path)
    {
        if (!Directory.Exists(path))
        {
            Directory.CreateDirectory(path);
            TryRestrictToOwner(path);
        }
    }

    /// <summary>Creates a file that only its owner may read, and opens it exclusively for writing.</summary>
    public static FileStream CreateFile(string path, FileMode mode) =>
        OperatingSystem.IsWindows()
            ? WindowsAccess.CreatePrivateFile(path, mode)
            : new FileStream(
                path,
                new FileStreamOptions
                {
                    Mode = mode,
                    Access = FileAccess.Write,
                    Share = FileShare.None,
                    UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
                }
            );

    public static void RestrictToOwner(string path) => Restrict(path, Owner);

    /// <summary>Also accepts a file system whose permissions are fixed when it is mounted.</summary>
    public static void TryRestrictToOwner(string path) => _ = TryRestrict(path, Owner);

    /// <summary>
    /// Removes the permissions of other users from an existing folder. Group permissions stay, because they may have
    /// been granted on purpose.
    /// </summary>
    /// <returns>True if other users can still enter the folder, because it belongs to another user.</returns>
    public static bool RemainsOpenAfterRestricting(string path) =>
        (OperatingSystem.IsWindows() || (File.GetUnixFileMode(path) & Others) != 0) && !TryRestrict(path, ~Others);

    private static bool TryRestrict(string path, UnixFileMode allowed)
    {
        try
        {
            Restrict(path, allowed);
            return true;
        }
        catch (Exception rejected) when (rejected is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>Removes all permissions but the allowed ones. On Windows, it removes those that all users have.</summary>
    private static void Restrict(string path, UnixFileMode allowed)
    {
        if (OperatingSystem.IsWindows())
        {
            WindowsAccess.RemoveAllUsers(path);
        }
        else
        {
            File.SetUnixFileMode(path, File.GetUnixFileMode(path) & allowed);
        }
    }
}
