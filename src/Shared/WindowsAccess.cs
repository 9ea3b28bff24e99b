using System.Runtime.Versioning;
using System.Security.AccessControl;
using System.Security.Principal;

namespace RaftCluster.Shared;

/// <summary>Sets access control lists. Outside a user's profile, files inherit rights for all users.</summary>
[SupportedOSPlatform("windows")]
internal static class WindowsAccess
{
    /// <summary>Creates a file for the current user, the system (SY) and administrators (BA).</summary>
    public static FileStream CreatePrivateFile(string path, FileMode mode)
    {
        var security = new FileSecurity();
        security.SetSecurityDescriptorSddlForm(
            $"D:P(A;;FA;;;{CurrentUser()})(A;;FA;;;SY)(A;;FA;;;BA)",
            AccessControlSections.Access
        );
        const FileSystemRights rights = FileSystemRights.Write | FileSystemRights.Synchronize;
        return new FileInfo(path).Create(mode, rights, FileShare.None, bufferSize: 4096, FileOptions.None, security);
    }

    /// <summary>Replaces a directory's rights for all users by rights for the current one. Other rules stay.</summary>
    /// <exception cref="IOException">The file system has no access control lists.</exception>
    public static void RemoveAllUsers(string path)
    {
        try
        {
            var directory = new DirectoryInfo(path);
            var rules = directory
                .GetAccessControl(AccessControlSections.Access)
                .GetAccessRules(includeExplicit: true, includeInherited: true, typeof(SecurityIdentifier))
                .Cast<FileSystemAccessRule>()
                .ToList();
            if (rules.RemoveAll(AllowsAllUsers) > 0)
            {
                // P ends the inheritance from the parent, and OICI passes the rule on to files and subdirectories.
                var security = new DirectorySecurity();
                security.SetSecurityDescriptorSddlForm(
                    $"D:P(A;OICI;FA;;;{CurrentUser()})",
                    AccessControlSections.Access
                );
                rules.ForEach(security.AddAccessRule);
                directory.SetAccessControl(security);
            }
        }
        catch (Exception failed) when (failed is NotSupportedException or InvalidOperationException)
        {
            throw new IOException($"can't restrict access to {path}: {failed.Message}", failed);
        }
    }

    // The groups Everyone, Interactive, Authenticated Users and Users.
    private static bool AllowsAllUsers(FileSystemAccessRule rule) =>
        rule.AccessControlType == AccessControlType.Allow
        && rule.IdentityReference.Value is "S-1-1-0" or "S-1-5-4" or "S-1-5-11" or "S-1-5-32-545";

    private static string CurrentUser()
    {
        using var identity = WindowsIdentity.GetCurrent();
        return identity.User!.Value;
    }
}
