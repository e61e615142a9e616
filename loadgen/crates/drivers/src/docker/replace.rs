//! Replaces the container of a node, for an upgrade or to give it an empty disk.

use std::collections::BTreeSet;

use crate::disks;
use loadgen_cluster::{
    DriverError, ProgramStage,
    error::{LocalError, at_path},
    spec::Incarnation,
};
use veil_types::NodeId;

use crate::docker::{cluster::ContainerCluster, factory::ensure_image, storage};

impl ContainerCluster {
    /// Builds or finds the images of all stages, and refuses what could not be replaced. Either would disturb a run later.
    pub(crate) async fn prepare_replacements(&self) -> Result<(), DriverError> {
        let mut prepared = BTreeSet::new();
        for (index, placement) in self.placements.iter().enumerate() {
            let first = Incarnation::FIRST;
            let env = self.blueprint.node(&self.placements, index, first)?.env;
            for incarnation in [
                first,
                Incarnation { stage: ProgramStage::Upgraded, ..first },
                Incarnation { is_replacement: true, ..first },
            ] {
                let spec = self.blueprint.node(&self.placements, index, incarnation)?;
                if let Some(factory) = &self.factory {
                    // Most nodes and stages have the same image.
                    let program = spec.commands.first().and_then(|command| command.first()).cloned();
                    if prepared.insert((spec.image.clone(), program)) {
                        factory.image_for(&spec).await?;
                    }
                } else if spec.env != env {
                    return Err(DriverError::new(
                        "node.upgrade and node.replace cannot change the variables of a Compose project; name node.upgrade.image, or use node.image",
                    ));
                } else if let Some(image) = &spec.image {
                    ensure_image(&self.resources.engines, image).await?;
                    let node = &self.nodes()[index];
                    // Not refused, since a service may have no state.
                    if storage::folders(&node.engine, &node.name).await?.is_empty() {
                        loadgen_console::aside(format_args!(
                            "warning: n{} has no volume, so an upgrade loses its files; mount one where it keeps its data",
                            node.id
                        ));
                    }
                }
                if let Some(project) = &self.resources.project
                    && (spec.image.is_some() || self.resources.options.wipes)
                    && let Some(sidecar) = project.sidecar(index)
                {
                    return Err(DriverError::new(format!(
                        "n{} cannot be replaced or upgraded, because the service {sidecar} shares its namespaces; let \
                         the node join those of {sidecar} instead",
                        placement.id
                    )));
                }
            }
        }
        Ok(())
    }

    /// Replaces the container of a node that is down: by one of another stage, or else by one without data.
    pub(crate) async fn replace(&self, id: NodeId, stage: Option<ProgramStage>) -> Result<(), DriverError> {
        let index = self.index(id)?;
        let node = self.container(id)?;
        let _changing = node.should_run.lock().await;
        if node.engine.is_up(&node.name).await? {
            return Err(LocalError::StillRunning { node: id }.into());
        }
        match stage {
            Some(stage) => node.incarnation.lock().stage = stage,
            None => node.incarnation.lock().is_replacement = true,
        }
        let spec = self.spec(node)?;
        let storage = self.resources.storage.get().filter(|storage| stage.is_none() && storage.has(id));
        let wiped_disks = storage.map(|storage| &storage.disks);
        if let Some(disks) = wiped_disks {
            disks.wipe(id).await?;
        }
        let wipes_volumes = stage.is_none() && wiped_disks.is_none();
        if let Some(project) = &self.resources.project {
            if wipes_volumes {
                let folders = project
                    .data
                    .get(&id)
                    .ok_or_else(|| DriverError::new("this run was not prepared to replace a node"))?;
                folders.iter().try_for_each(|folder| disks::empty(folder).map_err(at_path(folder)))?;
            }
            project.recreate(index, node, spec.image.as_deref()).await?;
        } else if let Some(factory) = &self.factory {
            if wipes_volumes {
                factory.retire_with_data(node).await?;
            } else {
                node.retire().await?;
            }
            factory.create_container(node, &spec, stage.is_some()).await?;
        }
        if let Some(disks) = wiped_disks {
            // The engine has copied the image's files into the empty volumes.
            disks.sync(id).await?;
        }
        Ok(())
    }
}
