namespace RaftCluster.Node.Features.Backups.Age;

/// <summary>A file of recipients or identities is missing or invalid. The message never quotes its content.</summary>
internal sealed class AgeKeyFileException(string message) : BackupException(message, Node.ExitCode.Usage);

/// <summary>A file is encrypted, and none of the given private keys opens it.</summary>
internal sealed class AgeNoKeyException(string message) : BackupException(message, Node.ExitCode.Usage);

internal sealed class AgeDamagedException(string name, string reason) : BackupException($"{name} is corrupt: {reason}");
