using RaftCluster.Node.Api;

namespace RaftCluster.Node.Features.Backups;

/// <summary>A backup is ready to be written out.</summary>
internal sealed record BackupReady(PreparedBackup Backup) : Result;
