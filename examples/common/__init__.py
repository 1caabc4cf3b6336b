"""What all examples share. Nothing here is needed to use Ottla."""
